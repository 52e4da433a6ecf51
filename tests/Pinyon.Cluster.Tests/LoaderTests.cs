using System.Net;

namespace Pinyon.Cluster.Tests;

/// <summary>Groups with loaders, read through every node of a real cluster.</summary>
[Trait("Program", "native")]
public sealed class LoaderTests
{
    [Fact]
    public async Task Concurrent_reads_on_all_nodes_call_the_origin_once()
    {
        await using var origin = new Origin();
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            "--groups", $"users={origin.Address}u/{{key}}", "--request-timeout", "30s");

        Task<HttpResponseMessage>[] callers =
        [
            .. Enumerable.Range(0, 60).Select(i => cluster.GetAsync(cluster.Nodes[i % 3], "_geecache/users/Ann%2FB")),
        ];
        await origin.FirstRequest;
        origin.Answer();

        foreach (HttpResponseMessage answer in await Task.WhenAll(callers))
        {
            (await TextAsync(answer)).ShouldBe("/u/Ann%2FB");
        }

        origin.CountOf("/u/Ann%2FB").ShouldBe(1);
    }

    [Fact]
    public async Task A_key_missing_at_the_origin_is_requested_once_and_cached_as_missing()
    {
        await using var origin = new Origin();
        origin.Answer();
        await using LocalCluster cluster = await LocalCluster.StartAsync("--groups", $"users={origin.Address}{{key}}");

        foreach (ServerNode node in cluster.Nodes)
        {
            HttpResponseMessage answer = await cluster.GetAsync(node, "_geecache/users/missing");
            answer.StatusCode.ShouldBe(HttpStatusCode.NotFound);
            (await TextAsync(answer)).ShouldBe("missing not exist\n");
        }

        origin.CountOf("/missing").ShouldBe(1);
    }

    [Fact]
    public async Task A_read_fails_when_the_origin_is_down_but_the_nodes_stay_healthy()
    {
        string address = $"http://127.0.0.1:{Ports.Next()}/";
        await using LocalCluster cluster = await LocalCluster.StartAsync("--groups", $"users={address}{{key}}");

        HttpResponseMessage answer = await cluster.GetAsync(cluster.Nodes[0], "_geecache/users/Ann");

        answer.StatusCode.ShouldBe(HttpStatusCode.BadGateway);
        (await TextAsync(answer)).ShouldBe("The value could not be loaded. The request to the origin failed.\n");
        await cluster.Nodes[0].Process.LineAsync(
            "The request to the origin failed: ", TestContext.Current.CancellationToken);
        await cluster.ShouldAnswerAsync();
    }

    [Fact]
    public async Task Every_node_serves_the_sample_scores_in_demo_mode()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--demo");

        foreach (ServerNode node in cluster.Nodes)
        {
            (await TextAsync(await cluster.GetAsync(node, "_geecache/scores/Tom"))).ShouldBe("630");
            (await cluster.GetAsync(node, "_geecache/scores/Ann")).StatusCode.ShouldBe(HttpStatusCode.NotFound);
            (await cluster.GetAsync(node, "_geecache/score/Tom")).StatusCode.ShouldBe(HttpStatusCode.NotFound);
            (await cluster.GetAsync(node, "_geecache/scores")).StatusCode.ShouldBe(HttpStatusCode.BadRequest);
            (await TextAsync(await cluster.GetAsync(node, "v1/groups/scores/explain/Tom")))
                .ShouldContain("\"found\":true");
        }
    }

    private static Task<string> TextAsync(HttpResponseMessage answer) =>
        answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
}
