using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Pinyon.Server.Tests.Grpc;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Http;

/// <summary>Tests clients of real servers that read large responses slowly, or stop reading them.</summary>
[Trait("Tier", "full")]
public sealed class SteadyReaderTests
{
    private const int Length = 4_000_000;

    /// <summary>The bytes that a client reads in each <see cref="Pause"/>, so that a value takes 30 s.</summary>
    private const int StepBytes = 32_000;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Steady_readers_get_their_whole_response_from_any_node_and_stalled_ones_are_cut_and_counted()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        int[] grpcPorts = [Ports.Next(), Ports.Next()];
        await Task.WhenAll(cluster.Nodes.Select((node, i) => node.StartAsync(
            cluster.Nodes,
            "--grpc", $"{grpcPorts[i]}", "--memory", "128MB", "--request-timeout", "20s",
            "--groups", "default;replicas=0;near-cache=off")));
        await cluster.SettledAsync();
        using var client = new RestClient(cluster.Nodes[0].Http);
        await client.SendAsync("PUT /v1/groups/default/keys/k", new string('x', Length));
        const string Get = "GET /v1/groups/default/keys/k";
        var key = ByteString.CopyFromUtf8("k");

        using Socket stalled = await RequestAsync(cluster.Nodes[0], Get);
        using RawGrpcClient stalledCall = await CallAsync(grpcPorts[0], "Download", new DownloadRequest { Key = key });
        await stalledCall.ReadDataAsync(StepBytes);
        await Task.WhenAll(cluster.Nodes.SelectMany((node, i) => (Task[])
        [
            ReadSteadilyAsync(node, Get),
            ReadSteadilyAsync(node, "POST /v1/groups/default/batch/get", """{"keys":["k"]}"""),
            ReadSteadilyAsync(grpcPorts[i], "Get", new GetRequest { Key = key }),
            ReadSteadilyAsync(grpcPorts[i], "Download", new DownloadRequest { Key = key }),
        ]));

        await Wait.UntilAsync(async () => await CountCutsAsync(cluster.Nodes[0]) == 2);
        (await CountCutsAsync(cluster.Nodes[1])).ShouldBe(0);
        (await stalledCall.ReadResetAsync()).ShouldBe(RawGrpcClient.EnhanceYourCalm);
        await cluster.Nodes[0].Process.LineAsync("Aborted a response", Cancellation);
    }

    [Fact]
    public async Task Slow_readers_lose_the_values_that_other_loads_need_memory_for()
    {
        // The values exceed the memory for entries, so each stays in the heap while it is sent.
        await using var origin = new Origin { GetLength = _ => 15 << 20 };
        origin.Answer();
        await using var node = ServerNode.WithFreePorts("a");
        node.Variables = ["DOTNET_GCHeapHardLimit=0x6000000"];
        await node.StartAsync(
            "--memory", "16MB", "--groups", $"web={origin.Address}{{key}};max-value-size=16MB;load-timeout=50s");
        List<Socket> readers = [];
        try
        {
            // Together, these are larger than the heap.
            for (int i = 0; i < 7; i++)
            {
                readers.Add(await RequestAsync(node, $"GET /v1/groups/web/keys/{i}"));
                byte[] status = new byte["HTTP/1.1 200".Length];
                await readers[i].ReceiveAsync(status, Cancellation);
                Encoding.ASCII.GetString(status).ShouldBe("HTTP/1.1 200");
            }

            (await CountCutsAsync(node)).ShouldBeGreaterThan(0);
        }
        finally
        {
            readers.ForEach(reader => reader.Dispose());
        }
    }

    private static async Task<int> CountCutsAsync(ServerNode node)
    {
        using var client = new RestClient(node.Http);
        string[] lines = (await client.SendAsync("GET /metrics")).Text.Split('\n');
        string line = lines.Single(each => each.StartsWith("pinyon_responses_aborted_total", StringComparison.Ordinal));
        return int.Parse(line.Split(' ')[^1]);
    }

    private static async Task<Socket> RequestAsync(ServerNode node, string request, string body = "")
    {
        // A small buffer keeps the kernel from reading ahead for the client.
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 64 << 10 };
        await socket.ConnectAsync(IPAddress.Loopback, node.HttpPort, Cancellation);
        string text = $"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            + $"Content-Length: {body.Length}\r\n\r\n{body}";
        await socket.SendAsync(Encoding.ASCII.GetBytes(text), Cancellation);
        return socket;
    }

    private static async Task<RawGrpcClient> CallAsync(int port, string method, IMessage request)
    {
        RawGrpcClient client = await RawGrpcClient.ConnectAsync(port);
        await client.CallAsync(method, request);
        await client.ReadHeadersAsync();
        return client;
    }

    private static async Task ReadSteadilyAsync(ServerNode node, string request, string body = "")
    {
        await using var stream = new NetworkStream(await RequestAsync(node, request, body), ownsSocket: true);
        byte[] buffer = new byte[StepBytes];
        await RepeatAsync(async () => await stream.ReadExactlyAsync(buffer, Cancellation));
    }

    private static async Task ReadSteadilyAsync(int port, string method, IMessage request)
    {
        using RawGrpcClient client = await CallAsync(port, method, request);
        await RepeatAsync(() => client.ReadDataAsync(StepBytes));
    }

    private static async Task RepeatAsync(Func<Task> readStep)
    {
        for (int read = 0; read < Length; read += StepBytes)
        {
            await readStep();
            await Task.Delay(Pause, TimeProvider.System, Cancellation);
        }
    }
}
