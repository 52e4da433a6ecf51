using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests;

/// <summary>
/// Tests the transport over a real connection: the requests that arrive, and how a member's failures are reported.
/// </summary>
public sealed class PeerTransportTests : IAsyncLifetime
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly RecordingPeerHandler _handler = new();
    private readonly PeerTransport _transport = new(new PeeringOptions { MaxMessageBytes = 64 << 20 });
    private PeerHost _host = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _host = await PeerHost.StartAsync(
        _handler, new PeeringOptions { MaxMessageBytes = 64 << 20 });

    public async ValueTask DisposeAsync()
    {
        _transport.Dispose();
        await _host.DisposeAsync();
    }

    // If Connect threw for one member, every later membership change would fail.
    [Fact]
    public void Connect_ToAnyAddressThatOthersCanName_DoesNotThrow()
    {
        string[] parts =
        [
            "a", "0", "1", "9", "255", "0x", "xn--", "-", "_", ".", ":", "::", "fe80", "%", "eth0", "/", "@", "#", "?",
            "\\", " ", "\0", "[", "]", "é", "ß", "\u3002", "\u200d", "\u202e", "\ud800", "\uff0f", "\ufffe", "\u2100",
        ];
        var random = new Random(1);
        for (int i = 0; i < 20_000; i++)
        {
            string host = string.Concat(random.GetItems(parts, random.Next(1, 6)));
            string address = (i % 3) switch { 0 => $"{host}:1", 1 => $"[{host}]:1", _ => $"[::1{host}]:1" };
            if (!HostPort.TryParse(address, out _)) continue;
            Should.NotThrow(
                () => ((IPeerTransport)_transport).Connect(new Member("node1", address)).Dispose(),
                Uri.EscapeDataString(address));
        }
    }

    [Fact]
    public async Task Send_EachOperation_ArrivesWithItsHeader()
    {
        IPeer peer = Connect(_host.Address.Port);

        await SendAsync(peer, PeerRequests.Get("a"u8));
        await SendAsync(peer, PeerRequests.Get([1], [2]));
        await SendAsync(peer, PeerRequests.Set("b"u8, [7]));
        await SendAsync(peer, PeerRequests.Delete("c"u8));
        await SendAsync(peer, PeerRequests.Replicate("d"u8, version: 5));

        _handler.Requests.Select(request => (request.Operation, request.Items.Length)).ShouldBe(
        [
            (PeerOperation.Get, 1), (PeerOperation.Get, 2), (PeerOperation.Set, 1), (PeerOperation.Delete, 1),
            (PeerOperation.Replicate, 1),
        ]);
        _handler.Requests.ShouldAllBe(request => request.Header == PeerRequests.Header && request.Group == "group");
        _handler.Requests.ElementAt(2).Items[0].Value.ToArray().ShouldBe([7]);
        _handler.Requests.ElementAt(4).Items[0].State.ShouldBe(new PeerEntryState(5));
    }

    [Fact]
    public async Task Send_Moved_NamesTheOwnerAndItsRunId()
    {
        var owner = new Member("node3", "127.0.0.1:7948", weight: 2) { RunId = 4711 };
        _handler.Answer = _ => new PeerReply(1, 2, [new PeerResult(PeerStatus.Moved, Owner: owner)]);

        PeerReply reply = await SendAsync(Connect(_host.Address.Port), PeerRequests.Get("k"u8));

        reply.Results.Single().Owner.ShouldBe(owner);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Send_SixtyMegabytes_TravelBothWays()
    {
        byte[] value = new byte[60 << 20];
        new Random(7).NextBytes(value);
        _handler.Answer = request => new PeerReply(
            1, 2, [.. request.Items.Select(item => new PeerResult(PeerStatus.Found, item.Value))]);
        PeerRequest set = PeerRequests.Set("k"u8, value); // a single value would be streamed in chunks

        PeerReply reply = await SendAsync(
            Connect(_host.Address.Port), set with { Items = [set.Items[0], new PeerItem("other")] });

        (await reply.ReadToEndAsync(Token)).Results[0].Value.Span.SequenceEqual(value).ShouldBeTrue();
    }

    [Fact]
    public async Task Send_RequestTooLarge_IsTooLargeAndReplyTooLargeIsInvalidMessage()
    {
        using var small = new PeerTransport(new PeeringOptions { MaxMessageBytes = 100_000 });
        IPeer timid = Connect(_host.Address.Port, small);
        IPeer bold = Connect(_host.Address.Port, new PeerTransport(new PeeringOptions()));
        _handler.Answer = _ => new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, new byte[100_000])]);

        (await FailAsync(timid, PeerRequests.Set("k"u8, new byte[100_000]))).Failure.ShouldBe(PeerFailure.TooLarge);
        (await FailAsync(timid, PeerRequests.Get("k"u8))).Failure.ShouldBe(PeerFailure.InvalidMessage);
        (await FailAsync(bold, PeerRequests.Set("k"u8, new byte[65 << 20]))).Failure.ShouldBe(PeerFailure.TooLarge);
    }

    [Fact]
    public async Task Send_HandlerThrowsOrMiscounts_IsInvalidMessage()
    {
        IPeer peer = Connect(_host.Address.Port);
        _handler.Answer = _ => throw new InvalidOperationException("bug");
        (await FailAsync(peer, PeerRequests.Get("k"u8))).Failure.ShouldBe(PeerFailure.InvalidMessage);

        _handler.Answer = _ => new PeerReply(1, 2, []);
        PeerException fault = await FailAsync(peer, PeerRequests.Get("k"u8));

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.Message.ShouldContain("0 results for 1 items");
    }

    [Fact]
    public async Task Send_InvalidRequest_IsInvalidMessageAndNeverReachesTheHandler()
    {
        PeerException fault = await FailAsync(Connect(_host.Address.Port), PeerRequests.RemoveEmptyTag());

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.Message.ShouldContain("A key is empty.");
        _handler.Requests.ShouldBeEmpty();
    }

    [Fact]
    public async Task Send_NothingListens_IsUnreachableWithAReadableMessage()
    {
        using var reserved = new Socket(SocketType.Stream, ProtocolType.Tcp);
        reserved.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        int port = ((IPEndPoint)reserved.LocalEndPoint!).Port;
        if (OperatingSystem.IsMacOS()) reserved.Close(); // macOS ignores connections to a port that is only bound.

        PeerException fault = await FailAsync(Connect(port), PeerRequests.Get("k"u8));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
        fault.Message.ShouldBe($"node2 (127.0.0.1:{port}) is unreachable: connection refused");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Send_ListenerNeverSpeaks_IsUnreachableLongBeforeTheTimeout()
    {
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        int port = ((IPEndPoint)frozen.LocalEndpoint).Port;

        PeerException fault = await FailAsync(Connect(port), PeerRequests.Get("k"u8));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task Send_ConnectionCloses_IsUnreachable()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;
        Task<PeerException> failing = FailAsync(Connect(port), PeerRequests.Get("k"u8));

        using (Socket accepted = await listener.AcceptSocketAsync(Token))
        {
            accepted.Close(0);
        }

        listener.Stop();
        (await failing).Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task Send_TimeoutElapses_IsTimedOut()
    {
        IPeer peer = Connect(_host.Address.Port);

        var fault = await Should.ThrowAsync<PeerException>(
            async () => await peer.SendAsync(PeerRequests.Get("k"u8), TimeSpan.Zero, Token));

        fault.Failure.ShouldBe(PeerFailure.TimedOut);
    }

    [Fact]
    public async Task Send_CallerHasCancelled_IsCancelled()
    {
        IPeer peer = Connect(_host.Address.Port);

        await Should.ThrowAsync<OperationCanceledException>(
            async () =>
                await peer.SendAsync(PeerRequests.Get("k"u8), LongTimeout, new CancellationToken(canceled: true)));
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(2 * 86_400, 1)]
    public void Options_LimitOutOfRange_IsRefused(int seconds, int bytes) => Should.Throw<ArgumentOutOfRangeException>(
        () => new PeerTransport(new PeeringOptions
        {
            ConnectTimeout = TimeSpan.FromSeconds(seconds),
            MaxMessageBytes = bytes,
        }));

    private IPeer Connect(int port, PeerTransport? transport = null) =>
        ((IPeerTransport)(transport ?? _transport)).Connect(new Member("node2", $"127.0.0.1:{port}"));

    private static Task<PeerReply> SendAsync(IPeer peer, PeerRequest request) =>
        peer.SendAsync(request, LongTimeout, Token).AsTask();

    private static async Task<PeerException> FailAsync(IPeer peer, PeerRequest request) =>
        await Should.ThrowAsync<PeerException>(SendAsync(peer, request));
}
