using System.Net;
using System.Net.Sockets;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests the relay, and a cluster whose links it delays and cuts.</summary>
[Collection(typeof(RunsAlone))]
public sealed class RelayTests(ITestOutputHelper output) : IDisposable
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(1);

    private readonly Relay _relay = new(RoundTrip);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "full")]
    public async Task A_node_that_was_cut_off_receives_the_writes_that_it_missed(bool isSilent)
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        await Task.WhenAll(cluster.Nodes.Select(node =>
            node.StartAsync("--static", _relay.ListMembers(node, cluster.Nodes), "--replicas", "1")));
        using var writer = new RestClient(new Uri($"http://127.0.0.1:{_relay.Add(cluster.Nodes[0].HttpPort)}"));
        using var reader = new RestClient(cluster.Nodes[1].Http);
        string[] paths = [.. Enumerable.Range(0, 20).Select(number => $"/v1/groups/default/keys/{number}")];
        int[] links = _relay.Between(cluster.Nodes[0], cluster.Nodes[1]);

        TimeSpan fastest = await WriteAllAsync(1);
        output.WriteLine($"The fastest replicated write took {fastest.TotalMilliseconds} ms.");
        fastest.ShouldBeGreaterThanOrEqualTo(2 * RoundTrip, "one round trip to the node, and one to the other node");

        if (isSilent) _relay.Cut(links);
        else _relay.Reset(links);
        await Wait.UntilAsync(async () => await ReportsOutageAsync(writer) && await ReportsOutageAsync(reader));
        await WriteAllAsync(2);
        foreach (string path in paths) (await ReadAsync(path)).ShouldBe([1]);

        _relay.Heal(links);
        foreach (string path in paths) await Wait.UntilAsync(async () => await ReadAsync(path) is [2]);

        async Task<byte[]> ReadAsync(string path) => (await reader.SendAsync($"GET {path}")).Body;

        async Task<TimeSpan> WriteAllAsync(byte value)
        {
            List<TimeSpan> durations = [];
            foreach (string path in paths)
            {
                long start = TimeProvider.System.GetTimestamp();
                (await writer.SendBytesAsync($"PUT {path}", [value])).ShouldHaveStatus(204);
                durations.Add(TimeProvider.System.GetElapsedTime(start));
            }

            return durations.Min();
        }
    }

    [Fact]
    public async Task A_stream_larger_than_all_buffers_arrives_intact_after_a_cut()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int link = _relay.Add(((IPEndPoint)listener.LocalEndpoint).Port);
        using var sender = new TcpClient("127.0.0.1", link);
        using TcpClient receiver = await listener.AcceptTcpClientAsync(Cancellation);
        byte[] sent = new byte[64 << 20];
        new Random(1).NextBytes(sent);
        using var received = new MemoryStream();

        _relay.Cut(link);
        Task sending = sender.GetStream().WriteAsync(sent, Cancellation).AsTask();
        _relay.Heal(link);
        Task receiving = receiver.GetStream().CopyToAsync(received, Cancellation);
        await sending.WaitAsync(RestClient.Timeout, Cancellation);
        sender.Client.Shutdown(SocketShutdown.Send);
        await receiving.WaitAsync(RestClient.Timeout, Cancellation);

        received.ToArray().AsSpan().SequenceEqual(sent).ShouldBeTrue();
    }

    public void Dispose() => _relay.Dispose();

    private static async Task<bool> ReportsOutageAsync(RestClient node) =>
        (await node.SendAsync("GET /healthz")).Json.GetRawText().Contains("cannot be reached");
}
