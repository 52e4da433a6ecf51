using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Pinyon.Hostile.Tests.Clients;

namespace Pinyon.Hostile.Tests;

/// <summary>Floods each port of a secured node, under a real memory limit, with clients that have no token.</summary>
[Trait("Tier", "full")]
public sealed class AnonymousFloodTests : IDisposable
{
    private const int Connections = 2_000;

    private static readonly Dictionary<string, byte[]> Attacks = new()
    {
        ["long URL"] = Encoding.ASCII.GetBytes($"GET /{new string('x', 190_000)} HTTP/1.1\r\nHost: localhost\r\n\r\n"),
        ["unread responses"] =
            [.. Enumerable.Repeat("GET /v1/groups HTTP/1.1\r\nHost: a\r\n\r\n"u8.ToArray(), 1_500).SelectMany(x => x)],

        // A full TLS record with the start of a ClientHello that announces 128 KB.
        ["TLS hello"] = [0x16, 3, 1, 0x3E, 0x80, 1, 2, 0, 0, 3, 3, .. new byte[15_994]],
        ["unfinished calls"] =
            [.. Http2Bytes.Preface, .. Enumerable.Range(0, 100).SelectMany(i => Http2Bytes.Call((2 * i) + 1))],
        ["unfinished headers"] = [.. Http2Bytes.Preface, .. Http2Bytes.UnfinishedHeaders(1)],
        ["compressed headers"] =
            [.. Http2Bytes.Preface, .. Enumerable.Range(0, 100).SelectMany(i => Http2Bytes.ExpandingCall((2 * i) + 1))],
    };

    private readonly TestCredentials _credentials = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _credentials.Dispose();

    [Theory]
    [InlineData(768, "http", "long URL")]
    [InlineData(128, "http", "long URL")]
    [InlineData(128, "http", "unread responses")]
    [InlineData(128, "http", "TLS hello")]
    [InlineData(128, "resp", "TLS hello")]
    [InlineData(128, "peer", "TLS hello")]
    [InlineData(128, "grpc", "unfinished calls")]
    [InlineData(128, "grpc", "unfinished headers")]
    [InlineData(128, "grpc", "compressed headers")]
    public async Task An_existing_client_is_served_throughout_a_flood(int megabytes, string port, string attack)
    {
        using var controlGroup = new MemoryControlGroup(megabytes);
        await using var cluster = LocalCluster.WithFreePorts(1);
        ServerNode node = cluster.Nodes[0];
        node.ControlGroup = controlGroup;
        Dictionary<string, int> ports = new()
        {
            ["http"] = node.HttpPort,
            ["peer"] = node.PeerPort,
            ["grpc"] = Ports.Next(),
            ["resp"] = Ports.Next(),
        };
        string[] tls = attack is "TLS hello" && port is not "peer" ? _credentials.TlsFlags : [];
        string[] listeners = ["--grpc", $"{ports["grpc"]}", "--resp", $"{ports["resp"]}"];
        await node.StartAsync(cluster.Nodes, [.. listeners, .. _credentials.TokenFlags, .. tls]);
        await using Stream client = await ConnectAsync(node.HttpPort, usesTls: tls.Length > 0);
        for (int i = 0; i < 40; i++) await PutAsync(client, $"fill-{i}", 500_000);

        using (var clients = new HostileClients())
        {
            var kind = new HostileKind(attack, HostilePort.Http, Attacks[attack], attack);
            var listener = new IPEndPoint(IPAddress.Loopback, ports[port]);
            for (int i = 0; i < 10; i++)
            {
                await clients.OpenAsync(kind, listener, Connections / 10, perSecond: 1_000, Cancellation);
                await PutAsync(client, "k", 1);
            }
        }

        await PutAsync(client, "k", 1);
        node.Process.Output.ShouldNotMatch("OutOfMemory|heap is full");
    }

    private static async Task<Stream> ConnectAsync(int port, bool usesTls)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port, Cancellation);
        var stream = new NetworkStream(socket, ownsSocket: true);
        if (!usesTls) return stream;

        var encrypted = new SslStream(stream, leaveInnerStreamOpen: false, (_, shown, _, _) => shown is not null);
        await encrypted.AuthenticateAsClientAsync(new() { TargetHost = "localhost" }, Cancellation);
        return encrypted;
    }

    private static async Task PutAsync(Stream client, string key, int length)
    {
        string request = $"PUT /v1/groups/default/keys/{key} HTTP/1.1\r\nHost: localhost\r\n"
            + $"{TestCredentials.Header}\r\nContent-Length: {length}\r\n\r\n{new string('v', length)}";
        await client.WriteAsync(Encoding.ASCII.GetBytes(request), Cancellation);
        byte[] response = new byte[4096];
        int count = await client.ReadAsync(response, Cancellation).AsTask().WaitAsync(RestClient.Timeout, Cancellation);
        Encoding.ASCII.GetString(response, 0, count).ShouldStartWith("HTTP/1.1 204");
    }
}
