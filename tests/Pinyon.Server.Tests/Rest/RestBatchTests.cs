using System.Text.Json;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests the REST operations on several keys: batches, scans and invalidation.</summary>
public sealed class RestBatchTests(RestServer server) : IClassFixture<RestServer>, IAsyncLifetime
{
    private const string Group = RestServer.Group;

    private readonly RestClient _client = server.Client;

    public async ValueTask InitializeAsync() => (await _client.SendAsync($"POST {Group}/clear")).ShouldHaveStatus(204);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task A_batch_request_returns_one_result_per_key_in_request_order()
    {
        string taken = (await _client.SendAsync($"PUT {Group}/keys/taken", "old")).ETag;
        string swapped = (await _client.SendAsync($"PUT {Group}/keys/swapped", "old")).ETag;

        JsonElement[] set = await BatchAsync("set", $$"""
            {"entries": [
              {"key": "松", "value": "aGk=", "contentType": "text/plain", "ttlMs": 60000},
              {"key": "taken", "value": "", "ifAbsent": true},
              {"key": "swapped", "value": "", "ifVersion": {{swapped}}},
              {"keyBase64": "AP8=", "value": "AA=="}]}
            """);
        JsonElement[] get = await BatchAsync("get", """{"keys": ["松", "absent", "taken", "swapped"]}""");
        JsonElement[] delete = await BatchAsync("delete", """{"keysBase64": ["AP8=", "AP4="]}""");

        Field(set, "stored").ShouldBe(["true", "false", "true", "true"]);
        Field(set, "version")[1].ShouldBe(taken);
        Field(get, "key").ShouldBe(["\"松\"", "\"absent\"", "\"taken\"", "\"swapped\""]);
        Field(get, "found").ShouldBe(["true", "false", "true", "true"]);
        Field(get, "value").ShouldBe(["\"aGk=\"", null, "\"b2xk\"", "\"\""]);
        Field(get, "contentType")[..3].ShouldBe(["\"text/plain\"", null, "\"application/octet-stream\""]);
        Field(get, "version")[0].ShouldBe(Field(set, "version")[0]);
        get[0].GetProperty("ttlMs").GetInt64().ShouldBeInRange(1, 60_000);
        Field(delete, "keyBase64").ShouldBe(["\"AP8=\"", "\"AP4=\""]);
        Field(delete, "deleted").ShouldBe(["true", "false"]);
    }

    [Theory]
    [InlineData("get", "keys")]
    [InlineData("delete", "keys")]
    [InlineData("set", "entries")]
    public async Task An_empty_batch_returns_no_results_and_changes_nothing(string operation, string list)
    {
        await _client.SendAsync($"PUT {Group}/keys/kept", "x");

        (await BatchAsync(operation, $$"""{"{{list}}": []}""")).ShouldBeEmpty();

        (await ScanAsync("")).ShouldBe(["kept"]);
    }

    [Fact]
    public async Task A_batch_get_loads_missing_keys_from_the_origin()
    {
        RestReply reply = await _client.SendAsync("POST /v1/groups/files/batch/get", """{"keys": ["b.txt"]}""");

        reply.Json.GetProperty("results")[0].GetProperty("value").GetBytesFromBase64()
            .ShouldBe("from the origin"u8.ToArray());
    }

    [Fact]
    public async Task A_batch_get_returns_errors_for_values_that_do_not_fit_the_response()
    {
        await _client.SendBytesAsync($"PUT {Group}/keys/large", new byte[1 << 20]);
        await _client.SendAsync($"PUT {Group}/keys/small", "x");
        string[] keys = [.. Enumerable.Repeat("large", 40), "small"];

        JsonElement[] results = await BatchAsync("get", JsonSerializer.Serialize(new { keys }));

        results[0].GetProperty("value").GetBytesFromBase64().Length.ShouldBe(1 << 20);
        Field(results, "found").Count(found => found == "true").ShouldBeInRange(2, 17);
        results[^2].GetProperty("error").GetProperty("code").GetString().ShouldBe("response_full");
        Field(results, "value")[^1].ShouldBe("\"eA==\"");
    }

    [Fact]
    public async Task A_batch_over_its_limits_gets_status_413()
    {
        (await BatchAsync("get", Body(1_000, "k"))).Length.ShouldBe(1_000);
        string tags = JsonSerializer.Serialize(new { entries = new[] { new { tags = new int[100_000] } } });

        (await _client.SendAsync($"POST {Group}/batch/get", Body(1_001, "k"))).ShouldBeProblem(413, "too_large");
        (await _client.SendAsync($"POST {Group}/batch/set", tags)).ShouldBeProblem(413, "too_large");
        foreach (string header in new[] { "Transfer-Encoding: chunked", "Expect: 100-continue" })
        {
            (await _client.SendAsync($"POST {Group}/batch/delete", Body(100, new string('k', 42_000)), header))
                .ShouldBeProblem(413, "too_large");
        }

        static string Body(int count, string key) =>
            JsonSerializer.Serialize(new { keys = Enumerable.Repeat(key, count) });
    }

    [Theory]
    [InlineData("""{"key": "b", "value": "", "ttl": 5}""", "$.entries[1].ttl")]
    [InlineData("""{"key": "b", "value": "not base64"}""", "$.entries[1].value")]
    [InlineData("""{"key": "b", "key": "c", "value": ""}""", "$.entries[1]")]
    [InlineData("""{"key": "\ud800", "value": ""}""", "$.entries[1].key")]
    [InlineData("""{"key": "b"}""", "entries[1]")]
    [InlineData("""{"key": "b", "value": null}""", "entries[1]: An entry needs a value")]
    [InlineData("""{"key": "", "value": ""}""", "entries[1]: The key is empty")]
    [InlineData("""{"key": "b", "keyBase64": "Yg==", "value": ""}""", "either key or keyBase64")]
    [InlineData("""{"key": "b", "value": "", "ttlMs": 0}""", "ttlMs is 0")]
    [InlineData("""{"key": "b", "value": "", "idleMs": 9223372036854775807}""", "idleMs")]
    [InlineData("""{"key": "b", "value": "", "tags": [null]}""", "A tag must")]
    [InlineData("""{"key": "b", "value": "", "contentType": "a\r\nb: c"}""", "content type")]
    [InlineData("""{"key": "b", "value": "aGk=", "flags": 1}""", "not JSON")]
    [InlineData("""{"key": "b", "value": "", "flags": -1}""", "flags is -1")]
    [InlineData("""{"key": "b", "value": "", "ifVersion": "0"}""", "ifVersion")]
    [InlineData("""{"key": "b", "value": "", "ifVersion": "1", "ifAbsent": true}""", "both")]
    [InlineData("null", "entries[1]")]
    [InlineData("{", "line 1")]
    public async Task A_batch_set_with_one_malformed_entry_writes_nothing(string entry, string detail)
    {
        string body = $$"""{"entries": [{"key": "a", "value": ""}, {{entry}}]}""";

        RestReply reply = await _client.SendAsync($"POST {Group}/batch/set", body);

        reply.ShouldBeProblem(400, "invalid_argument").ShouldContain(detail);
        (await ScanAsync("")).ShouldBeEmpty();
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""["a"]""")]
    [InlineData("""{"entries": null}""")]
    [InlineData("""{"keys": [null]}""")]
    [InlineData("""{"keys": ["a"], "keysBase64": []}""")]
    public async Task A_batch_with_a_malformed_body_gets_status_400(string body)
    {
        foreach (string operation in new[] { "get", "set", "delete" })
        {
            (await _client.SendAsync($"POST {Group}/batch/{operation}", body)).ShouldBeProblem(400, "invalid_argument");
        }
    }

    [Fact]
    public async Task A_paged_scan_finds_all_keys_that_match_a_prefix_or_pattern()
    {
        string[] keys = [.. Enumerable.Range(10, 90).Select(number => $"user:{number}")];
        var entries = keys.Select(key => new { key, value = "" });
        await BatchAsync("set", JsonSerializer.Serialize(new { entries }));

        (await ScanAsync("count=7")).ShouldBe(keys);
        (await ScanAsync("prefix=user:2")).ShouldBe(keys[10..20]);
        (await ScanAsync("match=user:[12]5")).ShouldBe(["user:15", "user:25"]);
    }

    [Fact]
    public async Task An_entry_scan_returns_all_metadata_but_omits_large_values()
    {
        await _client.SendAsync(
            $"PUT {Group}/keys/%FF?ttl=1h&idle=1m&tag=a+b&tag=c&flags=6", "hi", "Content-Type: a/b");
        await _client.SendBytesAsync($"PUT {Group}/keys/large", new byte[70_000]);

        JsonElement[] entries = [.. (await PagesAsync("entries", "")).OrderBy(each => each.GetRawText().Length)];

        Field(entries, "key").ShouldBe(["\"large\"", null]);
        Field(entries, "keyBase64").ShouldBe([null, "\"/w==\""]);
        Field(entries, "length").ShouldBe(["70000", "2"]);
        Field(entries, "value").ShouldBe([null, "\"aGk=\""]);
        Field(entries, "contentType").ShouldBe([null, "\"a/b\""]);
        Field(entries, "idleMs").ShouldBe([null, "60000"]);
        Field(entries, "tags").ShouldBe([null, """["a b","c"]"""]);
        Field(entries, "flags").ShouldBe([null, "6"]);
        entries[1].GetProperty("ttlMs").GetInt64().ShouldBeInRange(3_000_000, 3_600_000);
    }

    [Fact]
    public async Task An_entry_scan_also_sends_the_next_cursor_in_a_response_header()
    {
        for (int i = 0; i < 10; i++) await _client.SendBytesAsync($"PUT {Group}/keys/{i}", new byte[60_000]);

        RestReply first = await _client.SendAsync($"GET {Group}/entries");
        string cursor = first.Headers["Pinyon-Next-Cursor"];
        RestReply last = await _client.SendAsync($"GET {Group}/entries?cursor={cursor}");

        Uri.UnescapeDataString(cursor).ShouldBe(first.Json.GetProperty("cursor").GetString());
        last.ShouldHaveStatus(200).Headers.ContainsKey("Pinyon-Next-Cursor").ShouldBeFalse();
    }

    [Fact]
    public async Task Invalidating_by_tag_or_prefix_removes_only_matching_entries()
    {
        string[] paths = ["a?tag=x&tag=y", "b?tag=x", "user:1", "user:2", "users"];
        foreach (string path in paths) await _client.SendAsync($"PUT {Group}/keys/{path}", "x");
        await _client.SendAsync("PUT /v1/groups/other/keys/user:1?tag=y", "x");

        (await _client.SendAsync($"POST {Group}/invalidate?tag=y")).ShouldHaveStatus(204);
        (await _client.SendAsync($"POST {Group}/invalidate?prefix=user:")).ShouldHaveStatus(204);
        (await ScanAsync("")).ShouldBe(["b", "users"]);

        (await _client.SendAsync($"POST {Group}/clear")).ShouldHaveStatus(204);
        (await ScanAsync("")).ShouldBeEmpty();
        (await _client.SendAsync("GET /v1/groups/other/keys/user:1")).ShouldHaveStatus(200);
    }

    [Fact]
    public async Task One_invalidation_takes_many_tags_and_removes_nothing_if_one_is_invalid()
    {
        string[] paths = ["a?tag=0", "b?tag=999", "c?tag=Home+Office", "d?tag=home+office"];
        foreach (string path in paths) await _client.SendAsync($"PUT {Group}/keys/{path}", "x");
        string tags = string.Join('&', Enumerable.Range(0, 1000).Select(tag => $"tag={tag}"));

        (await _client.SendAsync($"POST {Group}/invalidate?tag=0&tag=%00expired")).ShouldHaveStatus(400);
        (await _client.SendAsync($"POST {Group}/invalidate?tag=0&tag=")).ShouldHaveStatus(400);
        (await ScanAsync("")).Length.ShouldBe(4);

        (await _client.SendAsync($"POST {Group}/invalidate?{tags}")).ShouldHaveStatus(204);
        (await _client.SendAsync($"POST {Group}/invalidate?tag=x&tag=Home+Office&tag=x")).ShouldHaveStatus(204);
        (await ScanAsync("")).ShouldBe(["d"]);
    }

    /// <summary>Returns the JSON text of one field in each item, or null where the field is absent.</summary>
    private static string?[] Field(JsonElement[] items, string name) =>
        [.. items.Select(item => item.TryGetProperty(name, out JsonElement field) ? field.GetRawText() : null)];

    private async Task<JsonElement[]> BatchAsync(string operation, string body)
    {
        RestReply reply = await _client.SendAsync($"POST {Group}/batch/{operation}", body);
        return [.. reply.ShouldHaveStatus(200).Json.GetProperty("results").EnumerateArray()];
    }

    private async Task<string[]> ScanAsync(string query) =>
    [
        .. (await PagesAsync("keys", query))
            .Select(item => item.GetProperty("key").GetString()!).Order(StringComparer.Ordinal),
    ];

    private async Task<List<JsonElement>> PagesAsync(string list, string query)
    {
        List<JsonElement> items = [];
        for (string? cursor = ""; cursor is not null;)
        {
            RestReply page = await _client.SendAsync($"GET {Group}/{list}?cursor={cursor}&{query}");
            items.AddRange(page.ShouldHaveStatus(200).Json.GetProperty(list).EnumerateArray());
            cursor = page.Json.GetProperty("cursor").GetString();
        }

        return items;
    }
}
