using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Placement;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests both ends of a peer connection in memory and in virtual time, without threads or sockets.</summary>
public sealed class PeerConnectionVirtualTimeTests
{
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly List<string> _events = [];

    [Fact]
    public void Concurrent_loads_complete_on_time_and_deterministically()
    {
        string[] first = RunLoads();
        string[] second = new PeerConnectionVirtualTimeTests().RunLoads();

        // One round trip for the hello, one for the request, and the duration of the load.
        first.ShouldBe([.. Enumerable.Range(1, 20).Select(i => $"{40 + (100 * i)} ms: load {i}")]);
        second.ShouldBe(first);
    }

    [Fact]
    public void A_partitioned_member_is_detected_within_two_keep_alive_timeouts() => Run(async world =>
    {
        await world.SendAsync(PeerOperation.Get, 0);
        TimeSpan began = _time.Elapsed;
        world.ServersEnd.IsCut = true;

        PeerException fault = await ThrowsAsync<PeerException>(world.SendAsync(PeerOperation.Get, 0));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
        fault.Message.ShouldContain("ping");
        (_time.Elapsed - began).ShouldBeInRange(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2.1));
    });

    [Fact]
    public void A_recently_answered_ping_does_not_delay_failure_detection() => Run(async world =>
    {
        await world.SendAsync(PeerOperation.Load, 600); // long enough for one ping
        TimeSpan began = _time.Elapsed;
        world.ServersEnd.IsCut = true;

        await ThrowsAsync<PeerException>(world.SendAsync(PeerOperation.Get, 0));

        (_time.Elapsed - began).ShouldBeInRange(TimeSpan.FromSeconds(1), TimeSpan.FromMilliseconds(1_501));
    });

    [Fact]
    public void An_idle_connection_has_no_timer_until_its_next_request() => Run(async world =>
    {
        await world.SendAsync(PeerOperation.Get, 0);
        await Task.Delay(LongTimeout + TimeSpan.FromSeconds(1), _time);
        _time.TimeUntilNextTimer.ShouldBeNull();
        TimeSpan began = _time.Elapsed;
        world.ServersEnd.IsCut = true;

        PeerException fault = await ThrowsAsync<PeerException>(world.SendAsync(PeerOperation.Get, 0));

        fault.Message.ShouldContain("ping");
        (_time.Elapsed - began).ShouldBeInRange(TimeSpan.FromSeconds(1), TimeSpan.FromMilliseconds(1_501));
    });

    [Fact]
    public void A_load_may_outlast_the_keep_alive_timeout_while_pings_are_answered() => Run(async world =>
    {
        PeerReply reply = await world.SendAsync(PeerOperation.Load, 20_000);

        reply.Results.Length.ShouldBe(1);
        _time.Elapsed.ShouldBe(TimeSpan.FromMilliseconds(20_040));
    });

    [Fact]
    public void The_cancellation_of_a_load_reaches_the_owner_after_one_network_delay() => Run(async world =>
    {
        using var leaving = new CancellationTokenSource(TimeSpan.FromMilliseconds(500), _time);

        await ThrowsAsync<OperationCanceledException>(world.SendAsync(PeerOperation.Load, 9_000, leaving.Token));
        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        _events.ShouldBe(["510 ms: load 9000 was cancelled"]);
    });

    [Fact]
    public void A_resumed_client_reads_the_ping_reply_before_declaring_a_member_down()
    {
        var clock = new NodeTimeProvider(_time);
        Run(async world =>
        {
            Task<PeerReply> asked = world.SendAsync(PeerOperation.Load, 8_000);
            // the reply to the ping has arrived, but is unread
            await Task.Delay(TimeSpan.FromMilliseconds(1_030), _time);
            clock.Freeze();
            await Task.Delay(TimeSpan.FromSeconds(5), _time);
            clock.Thaw();

            (await asked).Results.Length.ShouldBe(1);
        }, clock);
    }

    [Fact]
    public void An_incomplete_hello_is_rejected_with_a_reason_after_five_seconds() => Run(async world =>
    {
        (InMemoryConnection client, InMemoryConnection server) = InMemoryConnection.Make(_time, Latency);
        Task serving = InMemoryConnectionDriver.ServeAsync(world.Port, server);
        await client.WriteAsync("pinyon pe"u8.ToArray());

        byte[] answer = new byte[1000];
        int count = await client.ReadAsync(answer);

        _time.Elapsed.ShouldBe(InboundConnection.HandshakeTimeout + Latency);
        HelloMessage.Read(answer.AsSpan(0, count), out HelloMessage? hello, out _).ShouldBe(FrameReadStatus.Complete);
        hello!.RejectionReason.ShouldBe("The client's hello took more than 5 s.");
        (await client.ReadAsync(answer)).ShouldBe(0);
        await serving;
    });

    [Fact]
    public void The_observer_receives_the_hello_of_the_member_when_a_connection_opens() => Run(async world =>
    {
        await world.SendAsync(PeerOperation.Get, 0);

        world.Opened.ShouldBe([World.Server]);
    });

    [Fact]
    public void A_new_connection_exchanges_watermarks_before_its_first_request() => Run(async world =>
    {
        world.OfClient = [new GroupWatermarks("pine", 7, 0, [])];
        world.OfServer = [new GroupWatermarks("pine", 8, 0, []), new GroupWatermarks("fir", 9, 0, [])];

        await world.SendAsync(PeerOperation.Get, 0);

        _events.ShouldBe(["client: pine 8", "client: fir 9", "server: pine 7", "asked", "answered"]);
    });

    [Fact]
    public void New_watermarks_are_sent_before_a_slot_transfer_on_an_open_connection() => Run(async world =>
    {
        await world.SendAsync(PeerOperation.Get, 0);

        world.OfClient = [new GroupWatermarks("pine", 7, 0, [])];
        await world.SendAsync(new SlotStatus(1) { Transfer = new SlotTransfer(1, SlotSet.All) });

        _events.ShouldBe(["server: pine 7", "asked", "answered"]);
    });

    /// <summary>Like <c>Should.ThrowAsync</c>, but does not continue on the thread pool.</summary>
    private static async Task<T> ThrowsAsync<T>(Task task)
        where T : Exception
    {
        try
        {
            await task;
        }
        catch (T fault)
        {
            return fault;
        }

        throw new InvalidOperationException("It did not fail.");
    }

    private string[] RunLoads()
    {
        Run(world => Task.WhenAll(Enumerable.Range(1, 20).Reverse().Select(async i =>
        {
            await world.SendAsync(PeerOperation.Load, 100 * i);
            _events.Add($"{_time.Elapsed.TotalMilliseconds} ms: load {i}");
        })));
        return [.. _events];
    }

    private void Run(Func<World, Task> test, NodeTimeProvider? clientsClock = null) =>
        VirtualTimeContext.Run(_time, Limit, async () =>
        {
            var world = new World(_time, _events, clientsClock);
            await test(world);
            await world.EndAsync();
        });

    /// <summary>A member, one client, and the simulated connection between them.</summary>
    private sealed class World : IPeerHandler, IPeerObserver
    {
        private readonly ManualTimeProvider _time;
        private readonly List<string> _events;
        private readonly OutboundConnection _client;
        private readonly Task _connection;

        public World(ManualTimeProvider time, List<string> events, NodeTimeProvider? clientsClock)
        {
            _time = time;
            _events = events;
            Port = new PeerPortContext(this, NullLogger.Instance, time);
            (InMemoryConnection client, ServersEnd) = InMemoryConnection.Make(time, Latency);
            var options = new PeerConnectionOptions { Time = (TimeProvider?)clientsClock ?? time };
            _client = new OutboundConnection(new Member("node1", "127.0.0.1:1"), options, this);
            Func<Task>? whenRunning = clientsClock is null ? null : clientsClock.WhenRunningAsync;
            _connection = Task.WhenAll(
                InMemoryConnectionDriver.RunClientAsync(_client, client, whenRunning),
                InMemoryConnectionDriver.ServeAsync(Port, ServersEnd));
        }

        public static PeerHello Server { get; } = new("node1", 77, 88);

        public PeerPortContext Port { get; }

        public InMemoryConnection ServersEnd { get; }

        public List<PeerHello> Opened { get; } = [];

        public GroupWatermarks[]? OfClient { get; set; }

        public GroupWatermarks[]? OfServer { get; set; }

        IEnumerable<GroupWatermarks> IPeerObserver.Watermarks => OfClient ?? [];

        IEnumerable<GroupWatermarks> IPeerHandler.Watermarks => OfServer ?? [];

        PeerHello IPeerHandler.Hello => Server;

        PeerHello IPeerObserver.Hello => new("node2", 1, 2);

        // Awaited here: the conversion to a task would continue on the thread pool.
        public async Task<PeerReply> SendAsync(
            PeerOperation operation, int milliseconds, CancellationToken cancellationToken = default)
        {
            PeerRequest request = PeerRequests.Get("k"u8) with { Operation = operation };
            request = request with { Header = request.Header with { WaitMilliseconds = milliseconds } };
            return await _client.SendAsync(request, LongTimeout, cancellationToken);
        }

        public async Task<PeerReply> SendAsync(SlotStatus status)
        {
            var sender = new Member("node2", "127.0.0.1:2");
            var message = new SlotStatusMessage(status, Sequence: 1, sender, OutageStart: 0);
            PeerRequest request = PeerRequests.Get("k"u8) with
            {
                Operation = PeerOperation.ExchangeSlotStatus,
                Items = [new PeerItem { Detail = message }],
            };
            return await _client.SendAsync(request, LongTimeout, CancellationToken.None);
        }

        public Task EndAsync()
        {
            _client.Close(PeerFailure.Unreachable, "the test is over");
            ServersEnd.Dispose();
            return _connection;
        }

        async ValueTask<PeerReply> IPeerHandler.HandleAsync(PeerRequest request, CancellationToken cancellationToken)
        {
            if (OfClient is not null) _events.Add("asked");
            try
            {
                if (request.Operation is PeerOperation.Load)
                {
                    await Task.Delay(
                        TimeSpan.FromMilliseconds(request.Header.WaitMilliseconds), _time, cancellationToken);
                }
            }
            catch (OperationCanceledException)
            {
                _events.Add(
                    $"{_time.Elapsed.TotalMilliseconds} ms: load {request.Header.WaitMilliseconds} was cancelled");
                throw;
            }

            return new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, "v"u8.ToArray())]);
        }

        void IPeerObserver.OnConnected(PeerHello hello) => Opened.Add(hello);

        void IPeerObserver.OnWatermarksReceived(GroupWatermarks watermarks) =>
            _events.Add($"client: {watermarks.Group} {watermarks.All}");

        void IPeerHandler.OnWatermarksReceived(GroupWatermarks watermarks) =>
            _events.Add($"server: {watermarks.Group} {watermarks.All}");

        void IPeerObserver.OnReply(PeerReply reply)
        {
            if (OfClient is not null) _events.Add("answered");
        }

        void IPeerObserver.OnFailure(PeerException exception, PeerRequest? request)
        {
        }
    }
}
