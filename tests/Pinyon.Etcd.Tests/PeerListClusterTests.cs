namespace Pinyon.Etcd.Tests;

/// <summary>Nodes with springcache's <c>--peer</c> lists, in processes of their own, that share a real etcd.</summary>
public sealed class PeerListClusterTests
{
    [Fact]
    public async Task Nodes_with_disjoint_lists_share_no_value_until_one_adds_the_other()
    {
        await using EtcdServer etcd = await EtcdServer.StartAsync();
        await using var a = ServerNode.WithFreePorts("a");
        await using var b = ServerNode.WithFreePorts("b");
        foreach (ServerNode node in (ServerNode[])[a, b])
        {
            node.Variables = ["IP_ADDRESS=127.0.0.1"];
            await node.StartAsync("--peer", node.Name, "--etcd", $"{etcd.Endpoint}", "--memory", "64MB");
        }

        using var first = new RestClient(a.Http);
        using var second = new RestClient(b.Http);
        (await first.SendAsync("POST /api/set?key=pine&value=nut&expire=5")).Status.ShouldBe(200);

        (await second.SendAsync("GET /api/get?key=pine")).Status.ShouldBe(404);
        (await second.SendAsync("POST /setpeer?peer=nobody")).Status.ShouldBe(404);
        (await second.SendAsync("POST /setpeer?peer=a")).Text.ShouldBe("set peer a successful\n");

        await WaitUntilAsync(first, "GET /healthz", "\"members\":2,");
        await WaitUntilAsync(second, "GET /healthz", "\"members\":2,");
        await a.Process.LineAsync("Finished migrating to b", TestContext.Current.CancellationToken);
        await b.Process.LineAsync("Finished migrating to a", TestContext.Current.CancellationToken);
        (await first.SendAsync("POST /api/set?key=oak&value=acorn&expire=5")).Status.ShouldBe(200);
        (await second.SendAsync("GET /api/get?key=oak")).Text.ShouldBe("value=acorn\n");
    }

    private static async Task WaitUntilAsync(RestClient client, string request, string text)
    {
        using var timeout = new CancellationTokenSource(EtcdMembers.WaitTimeout);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!(await client.SendAsync(request)).Text.Contains(text, StringComparison.Ordinal))
        {
            await timer.WaitForNextTickAsync(timeout.Token);
        }
    }
}
