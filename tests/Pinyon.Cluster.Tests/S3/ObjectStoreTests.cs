using System.Text.Json.Nodes;

namespace Pinyon.Cluster.Tests.S3;

/// <summary>A node before a private bucket in SeaweedFS, which verifies every signature.</summary>
[Trait("Program", "native")]
public sealed class ObjectStoreTests(ObjectStoreTests.Fixture fixture) : IClassFixture<ObjectStoreTests.Fixture>
{
    private const string Groups = """
        {"files": {"From": "s3://shop/files/{+key}", "Headers": {"X-Amz-Request-Payer": "requester"}},
         "all": {"From": "s3://shop/{key}"},
         "parts": {"From": "s3://shop/c++ (new)/{id}@{size}.txt", "KeyTemplate": "{id}:{size}"}}
        """;

    private readonly ObjectStore _store = fixture.Store;

    [Theory]
    [InlineData("plain.txt")]
    [InlineData("a b")]
    [InlineData("a+b")]
    [InlineData("100%")]
    [InlineData("a%20b")]
    [InlineData("a%2Fb%2525")]
    [InlineData("deep/er/松 ä😀")]
    [InlineData("what?a=b&c#d")]
    [InlineData("~!*'();:@$,[]{key}")]
    public async Task An_object_is_loaded_by_its_exact_name(string key)
    {
        RestClient client = await StartAsync();
        await PutAsync($"files/{key}", $"value of {key}");

        RestReply reply = await client.SendAsync($"GET /v1/groups/files/keys/{Uri.EscapeDataString(key)}");

        reply.ShouldHaveStatus(200).Text.ShouldBe($"value of {key}");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task An_object_of_several_chunks_is_loaded()
    {
        await _store.StartAsync();
        using var content = new ByteArrayContent(new byte[10_000_000]);
        await _store.PutAsync("large/0", content);

        (await _store.Sandbox.CheckAsync("g=s3://shop/large/{+key}", _store.Variables))
            .ShouldContain("The key '0' has 10000000 bytes.");
    }

    [Fact]
    public async Task A_prefix_may_have_reserved_characters_and_a_part_keeps_its_slashes()
    {
        RestClient client = await StartAsync();
        await PutAsync("c++ (new)/7@2x.txt", "seven");

        (await client.SendAsync("GET /v1/groups/parts/keys/7:2x")).ShouldHaveStatus(200).Text.ShouldBe("seven");
        (await client.SendAsync("GET /v1/groups/all/keys/c%2B%2B%20(new)%2F7@2x.txt")).Text.ShouldBe("seven");
    }

    [Theory]
    [InlineData("files/keys/missing")]
    [InlineData("files/keys/no%2F%2Fsuch")]
    [InlineData("files/keys/..%2Foutside")]
    [InlineData("files/keys/%252e%252e%2Foutside")]
    [InlineData("files/keys/%FF")]
    [InlineData("all/keys/%2F")]
    public async Task A_key_that_names_no_object_below_the_prefix_is_not_found(string path)
    {
        RestClient client = await StartAsync();
        await PutAsync("outside", "private");

        (await client.SendAsync($"GET /v1/groups/{path}")).ShouldBeProblem(404, "key_not_found");
    }

    [Fact]
    public async Task The_check_tells_a_missing_key_from_a_missing_bucket_and_shows_that_the_bucket_is_private()
    {
        await _store.StartAsync();

        string output = await _store.Sandbox.CheckAsync(
            $"good=s3://shop/{{+key}}, typo=s3://shpo/{{+key}}, unsigned={_store.Endpoint}/shop/{{+key}}",
            _store.Variables);

        output.ShouldContain("ok      good: The origin is reachable");
        output.ShouldContain("FAILED  typo: The origin responded with 404 Not Found. The bucket shpo does not exist");
        output.ShouldContain("FAILED  unsigned: The origin responded with 403");
    }

    [Theory]
    [InlineData("AWS_SECRET_ACCESS_KEY=wrong-4711", "SignatureDoesNotMatch")]
    [InlineData("AWS_ACCESS_KEY_ID=wrong-4711", "InvalidAccessKeyId")]
    public async Task Wrong_credentials_fail_even_if_403_means_a_missing_key(string variable, string code)
    {
        await _store.StartAsync();

        string output = await _store.Sandbox.CheckAsync(
            "g=s3://shop/{+key};not-found-statuses=403", [.. _store.Variables, variable]);

        output.ShouldMatch($@"FAILED  g: .* AWS credentials \({code}\)");
        output.ShouldNotContain("wrong-4711");
    }

    [Fact]
    public async Task A_line_break_after_a_key_is_ignored()
    {
        await _store.StartAsync();
        string[] variables =
        [
            .. _store.Variables,
            $"AWS_ACCESS_KEY_ID={ObjectStore.AccessKey}\n",
            $"AWS_SECRET_ACCESS_KEY={ObjectStore.SecretKey}\n",
        ];

        (await _store.Sandbox.CheckAsync("g=s3://shop/{+key}", variables)).ShouldContain("The origin is reachable");
    }

    [Fact]
    public async Task The_guides_configuration_loads_an_object()
    {
        await _store.StartAsync();
        await PutAsync("releases/0", "zero");
        string groups = GuidePage.Read("server/files-and-sql.md").Split("```json\n")[1].Split("```")[0];
        groups = JsonNode.Parse(groups)!["Groups"]!.ToJsonString();

        (await _store.Sandbox.CheckAsync(groups, _store.Variables)).ShouldContain("The key '0' has 4 bytes.");
    }

    private async Task PutAsync(string key, string value)
    {
        using var content = new StringContent(value);
        await _store.PutAsync(key, content);
    }

    private async Task<RestClient> StartAsync()
    {
        if (fixture.Client is { } client) return client;
        await _store.StartAsync();
        fixture.Node = _store.Sandbox.CreateNode("node1", _store.Variables);
        await fixture.Node.StartAsync("--memory", "64MB", "--groups", Groups);
        return fixture.Client = new RestClient(fixture.Node.Http, fixture.Node.Host);
    }

    /// <summary>The store, and the node that the first test to need it starts.</summary>
    public sealed class Fixture : IAsyncDisposable
    {
        internal ObjectStore Store { get; } = new();

        internal ServerNode? Node { get; set; }

        internal RestClient? Client { get; set; }

        public async ValueTask DisposeAsync()
        {
            Client?.Dispose();
            if (Node is not null) await Node.DisposeAsync();
            await Store.DisposeAsync();
        }
    }
}
