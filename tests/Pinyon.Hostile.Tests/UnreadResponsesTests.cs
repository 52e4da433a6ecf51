using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests clients that pipeline many small requests and read no response.</summary>
public sealed class UnreadResponsesTests : IDisposable
{
    private const string Get = "GET /api?key=a HTTP/1.1\r\nHost: localhost\r\n";

    private readonly List<Socket> _clients = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    // Depending on the number of requests, the responses fit in the kernel's buffer, fit in the node's buffer, or
    // overflow both.
    [Fact]
    public async Task Clients_that_never_read_neither_block_others_nor_leak_sockets()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--max-connections", "16");
        ServerNode node = cluster.Nodes[0];
        await cluster.PostAsync(node, $$"""{"a": "{{new string('x', 500)}}"}""");
        int before = SocketsOf(node);

        for (int requests = 1; requests < 400; requests++)
        {
            var client = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 2048 };
            _clients.Add(client);
            await client.ConnectAsync(IPAddress.Loopback, node.HttpPort, Cancellation);
            string all = $"{string.Join("\r\n", Enumerable.Repeat(Get, requests))}Connection: close\r\n\r\n";
            await client.SendAsync(Encoding.ASCII.GetBytes(all), Cancellation);
            (await client.ReceiveAsync(new byte[1], Cancellation)).ShouldBe(1, $"after {requests} clients");
        }

        // Some sockets are still closing. Unread responses would hold their sockets for a minute.
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        while (SocketsOf(node) > before + 16) await cluster.ClientCountsAsync(node).WaitAsync(limit.Token);
    }

    private static int SocketsOf(ServerNode node) => new DirectoryInfo($"/proc/{node.Process.Id}/fd").GetFiles()
        .Count(file => file.LinkTarget?.StartsWith("socket:", StringComparison.Ordinal) is true);
}
