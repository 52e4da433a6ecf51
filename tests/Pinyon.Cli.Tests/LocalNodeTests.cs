namespace Pinyon.Cli.Tests;

/// <summary>Tests which node a command uses if it names none.</summary>
public sealed class LocalNodeTests
{
    [Theory]
    [InlineData("node", "nothing", 8080)]
    [InlineData("node", "node", 8080)]
    [InlineData("nothing", "node", 9527)]
    [InlineData("web site", "node", 9527)]
    [InlineData("other API", "node", 9527)]
    [InlineData("timeout", "node", 8080)]
    [InlineData("nothing", "nothing", 8080)]
    [InlineData("nothing", "web site", 8080)]
    public async Task A_local_cluster_is_used_unless_a_server_has_the_default_port(
        string at8080, string at9527, int expected)
    {
        List<HttpRequestMessage> requests = [];
        var cli = new TestCli(request =>
        {
            requests.Add(request);
            return (request.RequestUri!.Port == 8080 ? at8080 : at9527) switch
            {
                "node" => TestCli.Problem(404, "path_not_found"),
                "web site" => TestCli.Json("<html></html>"),
                "other API" => TestCli.Problem(404, "no_route"),
                "timeout" => throw new TaskCanceledException(),
                _ => throw new HttpRequestException(HttpRequestError.ConnectionError),
            };
        });
        cli.Variables["PINYON_NODE"] = "";
        cli.Variables["PINYON_TOKEN"] = "secret";

        await cli.RunAsync("get", "pine");

        requests[^1].RequestUri!.OriginalString.ShouldStartWith($"http://127.0.0.1:{expected}/v1/groups/");
        requests.Where(request => request.Headers.Contains("Authorization")).ShouldBe([requests[^1]]);
    }
}
