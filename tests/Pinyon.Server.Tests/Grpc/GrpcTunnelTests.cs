using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Server.Grpc.Peers;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.Values;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests peer connections in gRPC calls, over real sockets. Timeouts use a clock that stands still.</summary>
public sealed class GrpcTunnelTests : IAsyncDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly FakeTimeProvider _time = new();
    private readonly FakeTimeProvider _fileTime = new();
    private readonly DirectoryInfo _secrets = Directory.CreateTempSubdirectory("pinyon");
    private readonly IPEndPoint _endpoint = new(IPAddress.Loopback, Ports.Next());
    private readonly EchoHandler _handler = new();
    private readonly List<GrpcTunnel> _tunnels = [];
    private readonly List<IDisposable> _clients = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        foreach (GrpcTunnel tunnel in _tunnels) await tunnel.DisposeAsync();
        _secrets.Delete(recursive: true);
    }

    [Fact]
    public async Task A_writer_whose_context_continues_inline_survives_a_full_queue()
    {
        await using var stream = new ChunkStream();
        await using ChunkStream other = stream.CreateOtherEnd();
        byte[] bytes = new byte[8 * ChunkStream.MaxChunkBytes];
        CancellationToken token = TestContext.Current.CancellationToken;
        Task writing = Task.CompletedTask;
        await Task.Run(
            () =>
            {
                InlineContext.Enter();
                writing = stream.WriteAsync(bytes, token).AsTask();
                InlineContext.Exit();
            },
            token);

        Task reading = other.ReadExactlyAsync(new byte[bytes.Length], token).AsTask();

        await writing;
        await reading;
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [Trait("Tier", "integration")]
    public async Task Peers_use_gRPC_only_while_both_enable_it_even_across_restarts(bool clientUsesGrpc, bool usesTls)
    {
        IPeer peer = Connect(CreateOptions("client", clientUsesGrpc, usesTls));
        foreach (bool serverUsesGrpc in (bool[])[true, false, true])
        {
            await using (PeerServer server = await StartAsync(CreateOptions("server", serverUsesGrpc, usesTls)))
            {
                await Task.WhenAll(EchoAsync(peer, 10), EchoAsync(peer, 100_000), EchoAsync(peer, 2_000_000));

                long expected = clientUsesGrpc && serverUsesGrpc ? 1 : 0;
                server.Statistics.TunneledConnections.ShouldBe(expected);
                server.Statistics.PeerConnections.ShouldBe(1 - expected);
                server.Statistics.Closed.ShouldBe(0);
            }

            PeerException failure = await FailAsync(peer);
            if (failure.IsBrokenConnection) failure = await FailAsync(peer);
            (failure.IsConnectionRefused, failure.WasNeverSent).ShouldBe((true, true), failure.Message);
        }
    }

    [Fact]
    public async Task A_member_of_another_cluster_is_treated_as_refusing_the_connection()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server"));
        var other = new ClusterVerifier("other", new(NullLogger.Instance, _time));

        PeerException failure = await FailAsync(Connect(CreateOptions("client") with { Verifier = other }));

        failure.IsConnectionRefused.ShouldBeTrue(failure.Message);
    }

    [Fact]
    public async Task A_frozen_member_is_reported_as_unresponsive_at_the_connect_timeout()
    {
        using var frozen = new TcpListener(_endpoint);
        frozen.Start();
        PeeringOptions options = CreateOptions("client");
        Task<PeerException> failure = FailAsync(Connect(options));
        using Socket accepted = await frozen.AcceptSocketAsync(Token);

        _time.Advance(options.ConnectTimeout);

        (await failure).IsUnresponsive.ShouldBeTrue();
    }

    [Fact]
    public async Task A_client_without_the_peer_secret_is_refused()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server", usesTls: true));

        (await FailAsync(Connect(CreateOptions("client")))).WasNeverSent.ShouldBeTrue();
        await ShouldEndAsync(CreateClient().Open(cancellationToken: Token));
    }

    [Theory]
    [InlineData("server")]
    [InlineData("client")]
    public async Task Revoking_the_peer_secret_on_either_side_closes_the_tunnel(string name)
    {
        await using PeerServer server = await StartAsync(CreateOptions("server", usesTls: true));
        IPeer peer = Connect(CreateOptions("client", usesTls: true));
        await EchoAsync(peer, 10);

        WriteSecret(name, "11");
        for (int second = 0; second < 6; second++) _fileTime.Advance(TimeSpan.FromSeconds(1));

        await FailAsync(peer);
        await Wait.UntilAsync(() => server.Statistics.TunneledConnections == 0);
    }

    [Fact]
    public async Task A_connection_over_the_limit_evicts_one_that_has_sent_no_handshake()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server") with { MaxConnections = 2 });
        IPeer peer = Connect(CreateOptions("client"));
        await EchoAsync(peer, 10);
        using RawGrpcClient first = await RawGrpcClient.ConnectAsync(_endpoint.Port);
        await Wait.UntilAsync(() => server.Statistics.TunneledConnections == 2);

        using RawGrpcClient second = await RawGrpcClient.ConnectAsync(_endpoint.Port);

        (await first.ReadResetAsync()).ShouldBeNull();
        await EchoAsync(peer, 10);
        server.Statistics.Closed.ShouldBe(1);
    }

    [Fact]
    public async Task A_connection_that_starts_no_call_is_closed_at_the_handshake_timeout()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server"));
        using RawGrpcClient client = await RawGrpcClient.ConnectAsync(_endpoint.Port);
        await Wait.UntilAsync(() => server.Statistics.TunneledConnections == 1);

        _time.Advance(InboundConnection.HandshakeTimeout);

        (await client.ReadResetAsync()).ShouldBeNull();
    }

    [Fact]
    public async Task A_connection_whose_call_has_ended_is_closed_at_the_linger_timeout()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server"));
        using RawGrpcClient client = await RawGrpcClient.ConnectAsync(_endpoint.Port);
        await client.CallAsync("NoSuchMethod", new Chunk());
        await client.ReadHeadersAsync();

        _time.Advance(TunnelListener.LingerTimeout);

        // Kestrel may reset the stream first, because its request was not read.
        if (await client.ReadResetAsync() is not null) (await client.ReadResetAsync()).ShouldBeNull();
    }

    [Fact]
    public async Task A_second_call_on_a_tunnel_connection_closes_the_connection()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server"));
        PeerTunnel.PeerTunnelClient client = CreateClient();
        using var first = client.Open(cancellationToken: Token);
        await first.RequestStream.WriteAsync(CreateHello(padding: 0), Token);
        (await first.ResponseStream.MoveNext(Token)).ShouldBeTrue();

        using var second = client.Open(cancellationToken: Token);

        await ShouldEndAsync(first);
    }

    [Fact]
    public async Task An_oversized_chunk_ends_the_tunnel_call()
    {
        await using PeerServer server = await StartAsync(CreateOptions("server"));
        using var call = CreateClient().Open(cancellationToken: Token);

        Task sending = call.RequestStream.WriteAsync(CreateHello(padding: ChunkStream.MaxChunkBytes), Token);

        await ShouldEndAsync(call);
        await Record.ExceptionAsync(() => sending);
    }

    private static Chunk CreateHello(int padding)
    {
        byte[] bytes = [.. new HelloMessage(PeerHello.Unknown).ToBytes(), .. new byte[padding]];
        return new Chunk { Data = ByteString.CopyFrom(bytes) };
    }

    private static async Task ShouldEndAsync(AsyncDuplexStreamingCall<Chunk, Chunk> call)
    {
        try
        {
            (await call.ResponseStream.MoveNext(Token).WaitAsync(LongTimeout, Token)).ShouldBeFalse();
        }
        catch (RpcException)
        {
            // The connection has closed before the call's status arrived.
        }
    }

    private static Task<PeerException> FailAsync(IPeer peer) => Should.ThrowAsync<PeerException>(EchoAsync(peer, 10));

    private static async Task EchoAsync(IPeer peer, int length)
    {
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        var header = new PeerHeader(RingChecksum: 1, Clock: 2, IsRedirected: false, NotAfter: 3);
        var request = new PeerRequest(PeerOperation.Set, "group", header, [new PeerItem(new CacheKey("k"), value)]);
        using PeerReply reply =
            await peer.SendAsync(request, LongTimeout, Token).AsTask().WaitAsync(LongTimeout, Token);
        PeerResult result = reply.Results.Single();
        byte[] echo = await ReadAsync(result.Value, result.Stream).WaitAsync(LongTimeout, Token);
        echo.AsSpan().SequenceEqual(value).ShouldBeTrue();
    }

    private static async Task<byte[]> ReadAsync(ReadOnlyMemory<byte> value, ValueStream? stream)
    {
        if (stream is null) return value.ToArray();
        byte[] bytes = new byte[stream.Length];
        await stream.FillAsync(bytes, CancellationToken.None);
        return bytes;
    }

    private PeeringOptions CreateOptions(string name, bool usesGrpc = true, bool usesTls = false)
    {
        if (usesGrpc) _tunnels.Add(new GrpcTunnel(windowBytes: 128 << 10, _time));
        return TestPeering.Untimed with
        {
            Tunnel = usesGrpc ? _tunnels[^1] : null,
            Identity = usesTls ? PeerIdentity.FromSecret(name, WriteSecret(name, "00"), time: _fileTime) : null,
            TimeProvider = _time,
        };
    }

    private string WriteSecret(string name, string start)
    {
        string file = Path.Combine(_secrets.FullName, name);
        File.WriteAllText(file, $"{start}112233445566778899aabbccddeeff");
        return file;
    }

    private async Task<PeerServer> StartAsync(PeeringOptions options)
    {
        var server = new PeerServer(_handler, MessageBudgets.Unbounded, _endpoint, options, NullLoggerFactory.Instance)
        {
            Members = static () => [new Member("client", "127.0.0.1:1")],
        };
        await server.StartAsync(Token);
        return server;
    }

    private IPeer Connect(PeeringOptions options)
    {
        var transport = new PeerTransport(options);
        _clients.Add(transport);
        return ((IPeerTransport)transport).Connect(new Member("server", $"{_endpoint}"));
    }

    private PeerTunnel.PeerTunnelClient CreateClient()
    {
        // A channel's default handler sometimes opens a second connection for a second call.
        var handler = new SocketsHttpHandler { EnableMultipleHttp2Connections = false };
        var options = new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true };
        var channel = GrpcChannel.ForAddress($"http://{_endpoint}", options);
        _clients.Add(channel);
        return new PeerTunnel.PeerTunnelClient(channel);
    }

    private sealed class EchoHandler : IPeerHandler
    {
        public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
        {
            byte[] value = await ReadAsync(request.Items[0].Value, request.Items[0].Stream);
            return new PeerReply(RingChecksum: 1, Clock: 2, [new PeerResult(PeerStatus.Found, value, Version: 1)]);
        }
    }
}
