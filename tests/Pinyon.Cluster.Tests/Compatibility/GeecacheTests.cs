using System.Net;

namespace Pinyon.Cluster.Tests.Compatibility;

[Collection(typeof(OneCluster))]
[Trait("Program", "native")]
public sealed class GeecacheTests(CompatibilityCluster nodes)
{
    [Fact]
    public Task The_original_Geecache_commands_in_the_guide_work() =>
        new GuidePage("designs/geecache.md").TypeAsync();

    [Fact]
    [Trait("Tier", "full")]
    public Task Native_nodes_are_ready_after_the_sleep_of_the_original_script()
    {
        Assert.SkipWhen(ServerNode.Command.Count > 1, "JIT-compiled nodes need a longer sleep.");
        return GuidePage.FromConsole("""
            $ pinyon-server -port=8001 >8001.log &
            $ pinyon-server -port=8002 >8002.log &
            $ pinyon-server -port=8003 -api=1 >8003.log &
            $ sleep 2
            $ (for i in 1 2 3; do curl -s "http://localhost:9999/api?key=Tom" & done; wait)
            630630630
            """).TypeAsync();
    }

    [Theory]
    [MemberData(nameof(CompatibilityCluster.OddKeys), MemberType = typeof(CompatibilityCluster))]
    public async Task A_query_escaped_key_is_found_through_every_node_and_route(string key)
    {
        await nodes.SetAsync($"gee{key}", key);
        string[] paths =
            ["/api?x=1&key=", "/gee/api?key=", "/_geecache/default/", "/gee/_geecache/default/", "/my/gee/default/"];

        foreach (string path in paths)
        {
            (await nodes.RequestAllAsync($"GET {path}gee{WebUtility.UrlEncode(key)}")).ShouldBe(HttpReply.Bytes(key));
        }
    }

    [Theory]
    [InlineData("GET /api", 400, "key is required")]
    [InlineData("GET /api?key=&key=Tom", 400, "key is required")]
    [InlineData("GET /api?key=%ff", 400, "The key is not UTF-8.")]
    [InlineData("GET /api?key=%f", 400, "The field key has a % without two hexadecimal digits; % itself is %25.")]
    [InlineData("GET /api?key=no+such", 404, "no such not exist")]
    [InlineData("GET /api?key=a%0a%1b", 404, @"a\x0a\x1b not exist")]
    [InlineData("GET /_geecache/scores", 400, "bad request: the path must end with {group}/{key}")]
    [InlineData("GET /_geecache/no+such/Tom", 404, "no such group: no such")]
    [InlineData("POST /api?key=Tom", 405, "POST is not allowed on this path; it takes GET, HEAD.")]
    public async Task A_request_that_yields_no_value_returns_the_reason(string request, int status, string reason) =>
        (await nodes.RequestAllAsync(request)).ShouldBe(new HttpReply(status, $"{reason}\n"));
}
