using System.Net;
using System.Text.Json;

namespace Pinyon.Cluster.Tests.Compatibility;

[Collection(typeof(OneCluster))]
[Trait("Program", "native")]
public sealed class LrucacheTests(CompatibilityCluster nodes)
{
    [Fact]
    public Task The_original_LRUcache_commands_in_the_guide_work() =>
        new GuidePage("designs/lrucache.md").TypeAsync("The shell");

    [Theory]
    [MemberData(nameof(CompatibilityCluster.OddKeys), MemberType = typeof(CompatibilityCluster))]
    public async Task A_document_with_any_key_is_stored_byte_for_byte(string key)
    {
        string name = JsonSerializer.Serialize($"lru{key}");
        string document = $$"""{"z": 12345678901234567890123, "key": 1, "key": {{name}}, "a": {"key": "inner"} }""";
        var expected = new HttpReply(200, $"{document}\n", "text/json");

        (await nodes.RequestAsync("POST /documents", $" {document}\r\n")).ShouldBe(expected);

        (await nodes.RequestAllAsync($"GET /documents/?key=lru{WebUtility.UrlEncode(key)}")).ShouldBe(expected);
        (await nodes.RequestAsync($"GET /lru{Uri.EscapeDataString(key)}")).Text.ShouldEndWith($": {document}}}");
    }

    [Fact]
    public async Task A_large_document_is_echoed_and_read_back_in_full()
    {
        string document = $$"""{"key": "lru-long", "text": "{{new string('松', 100_000)}}"}""";

        (await nodes.RequestAsync("POST /documents", document)).Text.ShouldBe($"{document}\n");
        (await nodes.RequestAllAsync("GET /documents?key=lru-long")).Text.ShouldBe($"{document}\n");
    }

    [Fact]
    public async Task The_error_for_a_document_nested_too_deeply_names_the_limit() =>
        (await nodes.RequestAsync("POST /documents", $"{{\"a\": {new string('[', 64)}{new string(']', 64)}}}")).Text
            .ShouldContain("nested deeper than 64");

    [Theory]
    [InlineData("", "The body is not JSON")]
    [InlineData("""{"key": "lru-bad" """, "The body is not JSON")]
    [InlineData("""{"key": "lru-bad"} {}""", "The body is not JSON")]
    [InlineData("""["key"]""", "The body is JSON, but not an object")]
    [InlineData("""{"a": {"key": "lru-bad"}}""", "The object needs a field")]
    [InlineData("""{"key": "lru-bad", "key": 7}""", "The object needs a field")]
    [InlineData("""{"key": "\ud800"}""", "The object needs a field")]
    [InlineData("""{"key": "lru-bad", "\ud800": 1}""", "A name is not Unicode text")]
    [InlineData("""{"key": "a\u0000"}""", "The key has a NUL")]
    [InlineData("""{"key": ""}""", "key is required")]
    public async Task A_body_that_is_not_a_valid_document_is_rejected_and_not_stored(string body, string reason)
    {
        HttpReply answer = await nodes.RequestAsync("POST /documents", body);

        answer.Status.ShouldBe(400);
        answer.Text.ShouldStartWith(reason);
        (await nodes.RequestAsync("GET /documents?key=lru-bad")).Status.ShouldBe(404);
    }

    [Theory]
    [InlineData("GET /documents", 400)]
    [InlineData("PUT /documents", 405)]
    [InlineData("DELETE /documents?key=a", 405)]
    public async Task An_unsupported_form_of_request_is_rejected(string request, int status) =>
        (await nodes.RequestAsync(request)).Status.ShouldBe(status);
}
