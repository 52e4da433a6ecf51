using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.TestKit.Processes;

namespace Pinyon.Peering.Tests;

/// <summary>
/// Tests the transport over a real connection: the requests that arrive, and how a member's failures are reported.
/// </summary>
public sealed class PeerTransportTests : IAsyncLifetime
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly RecordingPeerHandler _handler = new();
    private readonly PeerTransport _transport = CreateTransport(maxMessageBytes: 64 << 20);
    private PeerHost _host = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _host = await PeerHost.StartAsync(
        _handler, TestPeering.Untimed with { MaxMessageBytes = 64 << 20 });

    public async ValueTask DisposeAsync()
    {
        _transport.Dispose();
        await _host.DisposeAsync();
    }

    // If Connect threw for one member, every later membership change would fail.
    [Fact]
    public void Connect_does_not_throw_for_any_address_that_a_peer_can_advertise()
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
    public async Task Every_operation_arrives_with_its_header()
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
    public async Task A_Moved_reply_names_the_owner_and_its_run_ID()
    {
        var owner = new Member("node3", "127.0.0.1:7948", weight: 2) { RunId = 4711 };
        _handler.Answer = _ => new PeerReply(1, 2, [new PeerResult(PeerStatus.Moved, Owner: owner)]);

        PeerReply reply = await SendAsync(Connect(_host.Address.Port), PeerRequests.Get("k"u8));

        reply.Results.Single().Owner.ShouldBe(owner);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Sixty_megabytes_can_be_sent_in_both_directions()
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
    public void A_socket_error_is_described_in_the_same_way_with_and_without_TLS()
    {
        var reset = new SocketException((int)SocketError.ConnectionReset);
        var wrapped = new IOException("The write operation failed, see inner exception.", reset);

        PeerExceptionFactory.Describe(wrapped).ShouldBe(PeerExceptionFactory.Describe(reset));
    }

    [Fact]
    public async Task Oversized_requests_fail_as_TooLarge_and_oversized_replies_as_InvalidMessage()
    {
        using PeerTransport small = CreateTransport(maxMessageBytes: 100_000);
        using PeerTransport large = CreateTransport(maxMessageBytes: 128 << 20);
        IPeer timid = Connect(_host.Address.Port, small);
        IPeer bold = Connect(_host.Address.Port, large);
        _handler.Answer = _ => new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, new byte[100_000])]);

        (await FailAsync(timid, PeerRequests.Set("k"u8, new byte[100_000]))).Failure.ShouldBe(PeerFailure.TooLarge);
        (await FailAsync(timid, PeerRequests.Get("k"u8))).Failure.ShouldBe(PeerFailure.InvalidMessage);
        (await FailAsync(bold, PeerRequests.Set("k"u8, new byte[65 << 20]))).Failure.ShouldBe(PeerFailure.TooLarge);
    }

    [Fact]
    public async Task A_handler_exception_or_wrong_result_count_fails_as_InvalidMessage()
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
    public async Task An_invalid_request_fails_before_it_reaches_the_handler()
    {
        PeerException fault = await FailAsync(Connect(_host.Address.Port), PeerRequests.RemoveEmptyTag());

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.Message.ShouldContain("A key is empty.");
        _handler.Requests.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_closed_port_is_reported_as_unreachable_with_a_readable_message()
    {
        int port = Ports.Next();

        PeerException fault = await FailAsync(Connect(port), PeerRequests.Get("k"u8));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
        fault.Message.ShouldBe($"node2 (127.0.0.1:{port}) is unreachable: connection refused");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_silent_listener_is_reported_as_unreachable_long_before_the_timeout()
    {
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        int port = ((IPEndPoint)frozen.LocalEndpoint).Port;
        using var realTime = new PeerTransport(TestPeering.RealTime);

        PeerException fault = await FailAsync(Connect(port, realTime), PeerRequests.Get("k"u8));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task A_request_fails_as_unreachable_when_its_connection_closes()
    {
        using var listener = new TcpListener(IPAddress.Loopback, Ports.Next());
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
    public async Task A_request_fails_as_TimedOut_when_its_timeout_elapses()
    {
        IPeer peer = Connect(_host.Address.Port);

        var fault = await Should.ThrowAsync<PeerException>(
            async () => await peer.SendAsync(PeerRequests.Get("k"u8), TimeSpan.Zero, Token));

        fault.Failure.ShouldBe(PeerFailure.TimedOut);
    }

    [Fact]
    public async Task A_request_is_cancelled_when_its_caller_has_cancelled()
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
    public void An_option_with_a_limit_out_of_range_is_rejected(int seconds, int bytes) =>
        Should.Throw<ArgumentOutOfRangeException>(
            () => new PeerTransport(TestPeering.Untimed with
            {
                ConnectTimeout = TimeSpan.FromSeconds(seconds),
                MaxMessageBytes = bytes,
            }));

    private static PeerTransport CreateTransport(int maxMessageBytes) =>
        new(TestPeering.Untimed with { MaxMessageBytes = maxMessageBytes });

    private IPeer Connect(int port, PeerTransport? transport = null) =>
        ((IPeerTransport)(transport ?? _transport)).Connect(new Member("node2", $"127.0.0.1:{port}"));

    private static Task<PeerReply> SendAsync(IPeer peer, PeerRequest request) =>
        peer.SendAsync(request, LongTimeout, Token).AsTask().WaitAsync(LongTimeout, Token);

    private static async Task<PeerException> FailAsync(IPeer peer, PeerRequest request) =>
        await Should.ThrowAsync<PeerException>(SendAsync(peer, request));
}
