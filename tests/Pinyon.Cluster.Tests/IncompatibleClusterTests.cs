using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Connections;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests a server beside a peer port that answers with the hello of a much later release.</summary>
public sealed class IncompatibleClusterTests : IDisposable
{
    private static readonly byte[] LaterHello =
        new HelloMessage(new PeerHello("later", 1, 0) { MinVersion = 70, MaxVersion = 71 }).ToBytes();

    private readonly TcpListener _later = new(IPAddress.Loopback, Ports.Next());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("--join")]
    [InlineData("--static")]
    public async Task A_server_whose_cluster_shares_no_protocol_version_exits_and_names_both(string discovery)
    {
        _later.Start();
        _ = AnswerAsync();
        string self = $"127.0.0.1:{Ports.Next()}";
        string members = discovery is "--join" ? $"{_later.LocalEndpoint}" : $"new={self},later={_later.LocalEndpoint}";

        await using RunningProcess node =
            ServerNode.Run("--name", "new", "--http", $"{Ports.Next()}", "--peer-listen", self, discovery, members);

        (await node.ExitAsync(Cancellation)).ShouldBe(2);
        node.Output.ShouldNotContain("is ready");
        node.Output.ShouldMatch("pinyon-server: .*protocol 70 to 71, not protocol 4 to 5.*one release at a time");
    }

    [Fact]
    public async Task A_stray_caller_with_another_protocol_is_logged_and_stops_nobody()
    {
        await using var cluster = await LocalCluster.StartAsync(1);
        ServerNode node = cluster.Nodes[0];
        using var caller = new TcpClient();
        await caller.ConnectAsync(IPAddress.Loopback, node.PeerPort, Cancellation);

        await caller.GetStream().WriteAsync(LaterHello, Cancellation);

        await node.Process.LineAsync("speaks protocol 70 to 71, and this node protocol 4 to 5", Cancellation);
        using HttpResponseMessage health = await cluster.GetAsync(node, "healthz");
        (await health.Content.ReadAsStringAsync(Cancellation)).ShouldNotContain("protocol");
        health.StatusCode.ShouldBe(HttpStatusCode.OK);
    }

    public void Dispose() => _later.Dispose();

    private async Task AnswerAsync()
    {
        while (true) _ = AnswerAsync(await _later.AcceptTcpClientAsync(Cancellation));
    }

    private static async Task AnswerAsync(TcpClient client)
    {
        using (client)
        {
            await client.GetStream().WriteAsync(LaterHello, Cancellation);
            await client.GetStream().CopyToAsync(Stream.Null, Cancellation);
        }
    }
}
