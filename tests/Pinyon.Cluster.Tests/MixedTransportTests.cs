using System.Text.Json;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests a cluster in which only some servers have <c>--peer-transport grpc</c>.</summary>
public sealed class MixedTransportTests
{
    [Fact]
    public async Task Values_of_every_size_cross_TCP_and_gRPC_and_survive_a_transport_change()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        await Task.WhenAll(StartAsync(0, "grpc"), StartAsync(1, "grpc"), StartAsync(2, "tcp"));
        int[] lengths = [10, 100_000, 5_000_000];
        byte[][] values = [.. Enumerable.Range(0, 9).Select(i => new byte[lengths[i / 3]])];
        foreach ((int i, byte[] value) in values.Index())
        {
            new Random(i).NextBytes(value);
            using var client = new RestClient(cluster.Nodes[i % 3].Http);
            (await client.SendBytesAsync($"PUT /v1/groups/default/keys/{i}", value)).ShouldHaveStatus(204);
        }

        await ShouldServeAsync(cluster.Nodes[0], values, tcp: 1, grpc: 1);
        await ShouldServeAsync(cluster.Nodes[2], values, tcp: 2, grpc: 0);

        await cluster.ReplicatedAsync();
        await cluster.Nodes[2].DisposeAsync();
        await StartAsync(2, "grpc");

        foreach (ServerNode node in cluster.Nodes) await ShouldServeAsync(node, values, tcp: 0, grpc: 2);

        Task StartAsync(int node, string transport) => cluster.Nodes[node].StartAsync(
            cluster.Nodes, "--peer-transport", transport, "--replicas", "1", "--request-timeout", "20s");
    }

    /// <summary>Checks that a node returns all values, and has the given numbers of connections from members.</summary>
    private static async Task ShouldServeAsync(ServerNode node, byte[][] values, int tcp, int grpc)
    {
        using var client = new RestClient(node.Http);
        foreach ((int i, byte[] value) in values.Index())
        {
            RestReply reply = await client.SendAsync($"GET /v1/groups/default/keys/{i}");
            reply.ShouldHaveStatus(200);
            reply.Body.AsSpan().SequenceEqual(value).ShouldBeTrue();
        }

        await Wait.UntilAsync(async () =>
        {
            JsonElement port = (await client.SendAsync("GET /statz")).Json.GetProperty("node").GetProperty("peerPort");
            return port.GetProperty("peerConnections").GetInt32() == tcp
                && port.GetProperty("tunneledConnections").GetInt32() == grpc;
        });
    }
}
