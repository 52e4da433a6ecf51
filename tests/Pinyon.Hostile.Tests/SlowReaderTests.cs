using System.Net;
using Pinyon.Hostile.Tests.Clients;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests clients that request large values and do not read them.</summary>
public sealed class SlowReaderTests
{
    private const int Megabyte = 1 << 20;

    /// <summary>
    /// Shorter than the time that a client is allowed for these values, so no read succeeds merely because a slow
    /// client was disconnected.
    /// </summary>
    private const string ReadTimeout = "8s";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Slow_readers_of_large_values_do_not_block_reads_of_other_values(int asked)
    {
        // A 64 MB node pins at most 8 MB, which is two of these values. The third must wait for one of them.
        const int Values = 5;
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            2, "--memory", "64MB", "--request-timeout", ReadTimeout);
        List<RawClient> slow = [];
        try
        {
            for (int i = 0; i < Values; i++)
            {
                await StoreAsync(cluster, $"slow-{i}");
                RawClient client = await RawClient.ConnectAsync(cluster.Nodes[asked]);
                slow.Add(client);
                await client.SendAsync($"GET /slow-{i} HTTP/1.1\r\nHost: localhost\r\n\r\n");
                (await client.ReadLineAsync()).ShouldBe("HTTP/1.1 200 OK");
            }

            await StoreAsync(cluster, "other");
            foreach (ServerNode node in cluster.Nodes)
            {
                HttpResponseMessage answer = await cluster.GetAsync(node, "other");
                answer.StatusCode.ShouldBe(HttpStatusCode.OK, await answer.Content.ReadAsStringAsync(Cancellation));
            }
        }
        finally
        {
            slow.ForEach(static client => client.Dispose());
        }
    }

    [Fact]
    public async Task A_member_that_does_not_read_large_replies_blocks_no_other_member()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(2, "--request-timeout", ReadTimeout);
        await StoreAsync(cluster, HostileKind.LargeValueKey);
        using var member = new HostileClients();
        HostileKind creditless = HostileKind.All.Single(kind => kind.Name == "creditless");
        foreach (ServerNode owner in cluster.Nodes)
        {
            await member.OpenAsync(
                creditless, new IPEndPoint(IPAddress.Loopback, owner.PeerPort), 20, perSecond: 1_000, Cancellation);
        }

        foreach (ServerNode node in cluster.Nodes)
        {
            HttpResponseMessage answer = await cluster.GetAsync(node, HostileKind.LargeValueKey);
            answer.StatusCode.ShouldBe(HttpStatusCode.OK, await answer.Content.ReadAsStringAsync(Cancellation));
        }
    }

    private static async Task StoreAsync(LocalCluster cluster, string key)
    {
        string json = $$"""{"{{key}}": "{{new string('x', 4 * Megabyte)}}"}""";
        (await cluster.PostAsync(cluster.Nodes[0], json)).StatusCode.ShouldBe(HttpStatusCode.OK);
    }
}
