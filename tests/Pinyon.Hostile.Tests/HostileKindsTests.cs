using System.Net;
using Pinyon.Hostile.Tests.Clients;

namespace Pinyon.Hostile.Tests;

/// <summary>Each kind of hostile HTTP and peer connection, against a real node, while others use it.</summary>
public sealed class HostileKindsTests(ITestOutputHelper output)
{
    private const int Connections = 1_200; // more than the peer port accepts of any one kind

    // --memory, --max-in-flight, 64 MB of frames and replies on peer connections, and the idle process
    private const long MaxMemory = (256 + 128 + 64 + 64) << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc")]
    [Trait("Tier", "full")]
    public async Task A_node_keeps_serving_with_bounded_memory_and_logs_under_every_attack(string transport)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            2, "--memory", "256MB", "--request-timeout", "20s", "--peer-transport", transport);
        ServerNode victim = cluster.Nodes[0];
        await StoreAsync(cluster, HostileKind.LargeValueKey, 8_000_000);
        await StoreAsync(cluster, HostileKind.SmallValueKey, 60_000);
        HostileKind[] kinds = transport == "grpc"
            ? HostileKind.Grpc
            : [.. HostileKind.All.Except(HostileKind.Grpc).Where(kind => kind.Port is not HostilePort.Redis)];
        foreach (HostileKind kind in kinds)
        {
            int port = kind.Port is HostilePort.Peer ? victim.PeerPort : victim.HttpPort;
            var listener = new IPEndPoint(IPAddress.Loopback, port);
            using (var clients = new HostileClients())
            {
                await clients.OpenAsync(kind, listener, Connections, perSecond: 2_000, Cancellation);

                await cluster.ShouldAnswerAsync();
                long memory = victim.Process.PrivateMemory();
                output.WriteLine($"{kind.Name}: {memory >> 20} MB");
                memory.ShouldBeLessThan(MaxMemory, kind.Name);
            }
        }

        string[] lines = victim.Process.Output.Split('\n');
        lines.Length.ShouldBeLessThan(10 * kinds.Length, victim.Process.Output);
    }

    [Fact]
    public async Task A_peer_that_rapidly_resets_its_gRPC_calls_is_disconnected()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--peer-transport", "grpc");
        using RawClient client = await RawClient.ConnectAsync(cluster.Nodes[0].PeerPort);

        await client.SendAsync(HostileKind.All.Single(kind => kind.Name == "reset").Bytes);

        await client.ReadToEndAsync().WaitAsync(TimeSpan.FromSeconds(30), Cancellation);
    }

    private static async Task StoreAsync(LocalCluster cluster, string key, int length)
    {
        HttpResponseMessage answer = await cluster.PostAsync(
            cluster.Nodes[0], $$"""{"{{key}}": "{{new string('x', length)}}"}""");
        answer.StatusCode.ShouldBe(HttpStatusCode.OK);
    }
}
