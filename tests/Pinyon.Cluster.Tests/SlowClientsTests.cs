using System.Net;
using System.Net.Sockets;

namespace Pinyon.Cluster.Tests;

[Trait("Tier", "full")]
public sealed class SlowClientsTests(ITestOutputHelper output)
{
    private const int Clients = 10_000;

    /// <summary>
    /// An open connection uses about 13 KB. A closed one leaves as much in pools and garbage for a while.
    /// </summary>
    private const long BytesPerClient = 40 << 10;

    private static readonly byte[] HalfAHead = "GET /ke"u8.ToArray();
    private static readonly byte[] HalfABody =
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{"u8.ToArray();

    [Fact]
    public async Task Ten_thousand_slow_clients_use_bounded_resources_and_affect_no_others()
    {
        const int limit = 4_000;
        await using LocalCluster cluster = await LocalCluster.StartAsync("--max-connections", $"{limit}");
        ServerNode node = cluster.Nodes[0];
        long before = node.Process.PrivateMemory();
        await using SlowClients slow = await SlowClients.ConnectAsync(node, Clients, limit);

        await cluster.ShouldAnswerAsync();

        long growth = node.Process.PrivateMemory() - before;
        output.WriteLine($"{Clients} slow clients, {limit} let in: {growth >> 10} KB of private memory");
        growth.ShouldBeLessThan(Clients * BytesPerClient);
        ClientCounts counts = await cluster.ClientCountsAsync(node);
        counts.Connections.ShouldBeLessThanOrEqualTo(limit);

        // On a busy machine some connections exceed the time limit of a request's head and were closed for that.
        counts.ConnectionsEvicted.ShouldBeGreaterThan(0);
        counts.ConnectionsRefused.ShouldBe(0);
    }

    [Fact]
    public async Task A_request_in_progress_completes_when_slow_clients_exceed_the_limit()
    {
        const int limit = 100;
        await using var origin = new Origin();
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            1, "--max-connections", $"{limit}", "--request-timeout", "30s",
            "--groups", $"users={origin.Address}u/{{key}};load-timeout=30s");
        Task<HttpResponseMessage> served = cluster.GetAsync(cluster.Nodes[0], "_geecache/users/Ann");
        await origin.FirstRequest.WaitAsync(TimeSpan.FromSeconds(20), TestContext.Current.CancellationToken);

        await using SlowClients slow = await SlowClients.ConnectAsync(cluster.Nodes[0], 1_000, limit);
        served.IsCompleted.ShouldBeFalse();
        origin.Answer();

        (await served).StatusCode.ShouldBe(HttpStatusCode.OK);
    }

    private sealed class SlowClients : IAsyncDisposable
    {
        private readonly List<Socket> _sockets = [];

        /// <summary>
        /// Connects all clients. Completes when the node has accepted them and closed those beyond the limit.
        /// </summary>
        public static async Task<SlowClients> ConnectAsync(ServerNode node, int count, int limit)
        {
            var clients = new SlowClients();
            for (int i = 0; i < count; i++)
            {
                var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                clients._sockets.Add(socket);
                await socket.ConnectAsync(IPAddress.Loopback, node.HttpPort, TestContext.Current.CancellationToken);
                await socket.SendAsync(i % 2 == 0 ? HalfAHead : HalfABody);
            }

            while (clients._sockets.Count(HasEnded) < count - limit)
            {
                await Task.Yield();
            }

            return clients;
        }

        private static bool HasEnded(Socket socket) => socket.Poll(0, SelectMode.SelectRead);

        public ValueTask DisposeAsync()
        {
            _sockets.ForEach(socket => socket.Dispose());
            return ValueTask.CompletedTask;
        }
    }
}
