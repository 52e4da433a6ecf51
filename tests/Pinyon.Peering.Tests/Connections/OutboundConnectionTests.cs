using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests small requests of many callers over one real peer connection.</summary>
public sealed class OutboundConnectionTests : IAsyncLifetime
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);
    private static readonly PeerHeader Header = PeerRequests.Header;

    private readonly HeldPeerHandler _handler = new();
    private readonly ManualTimeProvider _time = new();
    private readonly PeerTransport _transport;
    private PeerHost _host = null!;

    public OutboundConnectionTests() =>
        _transport = new PeerTransport(TestPeering.Untimed with { MaxMessageBytes = 1 << 20, TimeProvider = _time });

    public async ValueTask InitializeAsync() =>
        _host = await PeerHost.StartAsync(_handler);

    public async ValueTask DisposeAsync()
    {
        _transport.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Sequential_requests_each_get_their_own_reply()
    {
        IPeer peer = Connect();

        for (int i = 0; i < 100; i++)
        {
            PeerReply reply = await SendAsync(peer, $"a{i}", $"b{i}");
            reply.Results.Select(Text).ShouldBe([$"a{i}", $"b{i}"]);
        }

        _handler.Requests.ShouldAllBe(request => request.Header == Header && request.Operation == PeerOperation.Get);
    }

    [Fact]
    public async Task A_request_that_times_out_does_not_affect_other_requests()
    {
        IPeer peer = Connect();
        await SendAsync(peer, "warm");
        _handler.Hold();
        Task<PeerReply> hasty = SendAsync(peer, TimeSpan.FromMilliseconds(1), "hasty");
        Task<PeerReply> patient = SendAsync(peer, "patient");

        _time.Advance(TimeSpan.FromMilliseconds(20));

        PeerException fault = await Should.ThrowAsync<PeerException>(hasty);
        fault.Failure.ShouldBe(PeerFailure.TimedOut);
        _handler.Release();

        (await patient).Results.Select(Text).ShouldBe(["patient"]);
    }

    [Fact]
    public async Task A_caller_that_blocks_the_read_thread_delays_no_other_caller()
    {
        IPeer peer = Connect();
        await SendAsync(peer, "warm");
        using var answered = new ManualResetEventSlim();
        _handler.Hold();
        Task<bool> holder = SendAsync(peer, "holder").ContinueWith(
            _ => answered.Wait(LongTimeout, Token),
            Token,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        Task<PeerReply> other = SendAsync(peer, "other");
        _handler.Release();

        (await other).Results.Select(Text).ShouldBe(["other"]);

        answered.Set();
        (await holder).ShouldBeTrue();
    }

    [Fact]
    public async Task A_handler_exception_fails_one_request_and_reveals_no_details()
    {
        IPeer peer = Connect();
        _handler.FailsNext = true;

        PeerException fault = await Should.ThrowAsync<PeerException>(SendAsync(peer, "k"));

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.Message.ShouldNotContain("secret");
        (await SendAsync(peer, "k")).Results.Select(Text).ShouldBe(["k"]);
    }

    [Fact]
    public async Task An_oversized_reply_fails_only_its_request_as_possibly_executed()
    {
        IPeer peer = Connect();
        _handler.Padding = 2 << 20;

        PeerException fault = await Should.ThrowAsync<PeerException>(SendAsync(peer, "k"));
        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.IsReplyFailure.ShouldBeTrue();

        _handler.Padding = 0;
        (await SendAsync(peer, "k")).Results.Length.ShouldBe(1);
    }

    [Fact]
    public async Task A_server_stops_despite_an_open_connection_and_is_then_unreachable()
    {
        IPeer peer = Connect();
        await SendAsync(peer, "k");

        await _host.DisposeAsync().AsTask().WaitAsync(LongTimeout, Token);

        (await Should.ThrowAsync<PeerException>(SendAsync(peer, "k"))).Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task Disposing_the_transport_fails_pending_requests()
    {
        IPeer peer = Connect();
        await SendAsync(peer, "warm");
        _handler.Hold();
        Task<PeerReply> asked = SendAsync(peer, "k");

        _transport.Dispose();

        await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));
        _handler.Release();
    }

    [Fact]
    public async Task Concurrent_callers_each_get_their_own_replies()
    {
        IPeer peer = Connect();

        string[][] texts = await Task.WhenAll(Enumerable.Range(0, 50).Select(async caller =>
        {
            List<string> own = [];
            for (int i = 0; i < 20; i++)
            {
                own.Add(Text((await SendAsync(peer, $"{caller}/{i}")).Results.Single()));
            }

            return own.ToArray();
        }));

        foreach ((int caller, string[] own) in texts.Index())
        {
            own.ShouldBe(Enumerable.Range(0, 20).Select(i => $"{caller}/{i}"));
        }
    }

    [Fact]
    public async Task A_waiting_request_does_not_delay_the_reply_to_a_later_request()
    {
        IPeer peer = Connect();
        _handler.Hold();
        Task<PeerReply> waits = SendAsync(peer, "waits");
        await _handler.WhenRequested("waits").WaitAsync(LongTimeout, Token);
        TaskCompletionSource held = _handler.Swap();

        (await SendAsync(peer, "next")).Results.Select(Text).ShouldBe(["next"]);

        waits.IsCompleted.ShouldBeFalse();
        held.SetResult();
        (await waits).Results.Select(Text).ShouldBe(["waits"]);
    }

    [Fact]
    public async Task Small_writes_and_invalidations_reach_the_handler_with_their_headers()
    {
        IPeer peer = Connect();
        var header = PeerRequests.Header;

        await peer.SendAsync(PeerRequests.Set("s"u8, new byte[1000]), LongTimeout, Token);
        await peer.SendAsync(PeerRequests.Delete("d"u8), LongTimeout, Token);
        await peer.SendAsync(PeerRequests.Get("i"u8) with { Operation = PeerOperation.Invalidate }, LongTimeout, Token);
        await peer.SendAsync(new PeerRequest(PeerOperation.RenewReadLease, "group", header, []), LongTimeout, Token);

        _handler.Requests.Select(request => request.Operation).ShouldBe(
            [PeerOperation.Set, PeerOperation.Delete, PeerOperation.Invalidate, PeerOperation.RenewReadLease]);
        _handler.Requests.ShouldAllBe(request => request.Header == header && request.Group == "group");
    }

    [Fact]
    public async Task Cancelling_a_request_does_not_affect_other_requests()
    {
        IPeer peer = Connect();
        using var leaving = new CancellationTokenSource();
        _handler.Hold();
        var request = new PeerRequest(PeerOperation.Get, "group", Header, [new PeerItem("k")]);
        Task<PeerReply> leaves = peer.SendAsync(request, LongTimeout, leaving.Token).AsTask();
        Task<PeerReply> stays = SendAsync(peer, "stays");

        await leaving.CancelAsync();

        (await Should.ThrowAsync<OperationCanceledException>(leaves)).CancellationToken.ShouldBe(leaving.Token);
        _handler.Release();
        (await stays).Results.Select(Text).ShouldBe(["stays"]);
    }

    [Fact]
    public async Task The_client_reconnects_to_a_member_that_has_restarted()
    {
        IPeer peer = Connect();
        await SendAsync(peer, "k");
        int port = _host.Address.Port;
        await _host.DisposeAsync();
        await Should.ThrowAsync<PeerException>(SendAsync(peer, "k"));

        _host = await PeerHost.StartAsync(_handler, port: port);

        (await SendAsync(peer, "again")).Results.Select(Text).ShouldBe(["again"]);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static string Text(PeerResult result) => Encoding.ASCII.GetString(result.Value.Span);

    private static Task<PeerReply> SendAsync(IPeer peer, params string[] keys) => SendAsync(peer, LongTimeout, keys);

    private static Task<PeerReply> SendAsync(IPeer peer, TimeSpan timeout, params string[] keys)
    {
        PeerItem[] items = [.. keys.Select(key => new PeerItem(key))];
        return peer.SendAsync(new PeerRequest(PeerOperation.Get, "group", Header, items), timeout, Token)
            .AsTask().WaitAsync(LongTimeout, Token);
    }

    private IPeer Connect() =>
        ((IPeerTransport)_transport).Connect(new Member("node1", $"127.0.0.1:{_host.Address.Port}"));
}
