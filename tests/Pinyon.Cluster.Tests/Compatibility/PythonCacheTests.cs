namespace Pinyon.Cluster.Tests.Compatibility;

[Collection(typeof(OneCluster))]
[Trait("Program", "native")]
public sealed class PythonCacheTests(CompatibilityCluster nodes)
{
    [Fact]
    public Task The_original_Python_cache_commands_in_the_guide_work() =>
        new GuidePage("designs/python-cache.md").TypeAsync();

    [Theory]
    [MemberData(nameof(CompatibilityCluster.OddKeys), MemberType = typeof(CompatibilityCluster))]
    public async Task A_path_escaped_key_is_found_through_every_node_and_route(string key)
    {
        await nodes.SetAsync($"py{key}", key);
        string escaped = Uri.EscapeDataString(key).Replace("%2B", "+");

        (await nodes.RequestAllAsync($"GET /cache/default/py{escaped}")).ShouldBe(new HttpReply(200, key));
        (await nodes.RequestAllAsync($"GET /py/default/py{escaped}")).ShouldBe(new HttpReply(200, key));
    }

    [Theory]
    [InlineData("GET /cache/marks/Tom", 404, "group isn't exist")]
    [InlineData("GET /cache/scores/Ann", 404, "Ann not exist")]
    [InlineData("GET /cache/scores/", 400, "bad request: the path must end with {group}/{key}")]
    [InlineData("GET /cache/scores/%c3", 400, "The key is not UTF-8.")]
    [InlineData("DELETE /cache/scores/Tom", 405, "DELETE is not allowed on this path; it takes GET, HEAD.")]
    public async Task A_request_that_yields_no_value_returns_the_reason(string request, int status, string reason) =>
        (await nodes.RequestAllAsync(request)).ShouldBe(new HttpReply(status, $"{reason}\n"));
}
