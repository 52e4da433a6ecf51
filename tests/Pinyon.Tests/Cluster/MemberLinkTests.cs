using Pinyon.Context;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the information that a link exchanges with its member when it opens.</summary>
public sealed class MemberLinkTests : ILinkObserver, IPeerTransport
{
    private readonly ManualTimeProvider _time = new();
    private readonly List<PeerHello> _opened = [];
    private IPeerObserver _connection = null!;
    private Func<IPeer> _connect = () => new NoTransport();

    [Fact]
    public void A_hello_advances_the_clock_and_is_reported_after_the_first_reply()
    {
        NodeContext node = Links.NodeAt(_time);
        MemberLink link = Make(node);
        var hello = new PeerHello("b", RunId: 77, Clock: node.Clock.Now + (1 << 20)) { MinVersion = 1, MaxVersion = 3 };

        _connection.OnConnected(hello);

        node.Clock.Now.ShouldBeGreaterThanOrEqualTo(hello.Clock);
        link.State.ShouldBe(LinkState.New);
        _connection.OnReply(new PeerReply(RingChecksum: 5, hello.Clock, []));
        _opened.ShouldBe([hello]);
    }

    [Fact]
    public void A_member_whose_version_is_not_known_counts_as_one_of_the_previous_release()
    {
        MemberLink link = Make(Links.NodeAt(_time));

        link.Understands(ProtocolVersions.Previous).ShouldBeTrue();
        link.Understands(ProtocolVersions.Current).ShouldBeFalse();
    }

    [Fact]
    public void A_link_reports_the_latest_hello_of_a_reconnected_member()
    {
        Make(Links.NodeAt(_time));
        _connection.OnConnected(new PeerHello("b", 1, 0));
        _connection.OnReply(new PeerReply(5, 0, []));
        _connection.OnFailure(
            new PeerException(PeerFailure.Unreachable, "b is away", new TimeoutException()), request: null);

        _connection.OnConnected(new PeerHello("b", 2, 0));
        _connection.OnReply(new PeerReply(5, 0, []));

        _opened.Select(opened => opened.RunId).ShouldBe([1UL, 2UL]);
    }

    [Fact]
    public void An_unjoined_member_counts_as_down_only_if_it_had_joined_before()
    {
        MemberLink link = Make(Links.NodeAt(_time));
        var unjoined = new PeerReply(RingChecksum: 0, 0, []);

        _connection.OnReply(unjoined);
        link.State.ShouldBe(LinkState.New);
        _connection.OnReply(new PeerReply(5, 0, []));
        _connection.OnReply(unjoined);
        link.State.ShouldBe(LinkState.Down);
        _connection.OnReply(unjoined);
        link.State.ShouldBe(LinkState.Down);
        _connection.OnReply(new PeerReply(5, 0, []));
        link.State.ShouldBe(LinkState.Open);
    }

    [Fact]
    public async Task Broken_connections_do_not_mark_a_removed_member_as_down()
    {
        MemberLink link = Make(Links.NodeAt(_time));
        link.Retire();

        (await link.PingAsync(TimeSpan.FromSeconds(1))).ShouldBeFalse();

        link.State.ShouldBe(LinkState.New, "a write that it may have applied would be made again");
    }

    [Theory]
    [InlineData(1.0, 1, false)]
    [InlineData(2.0, 1, true)]
    [InlineData(2.0, 100, false)]
    public async Task A_ping_that_times_out_during_a_local_pause_is_retried(
        double seconds, int timeouts, bool answers)
    {
        _connect = () => new LatePeer(_time, TimeSpan.FromSeconds(seconds), timeouts);
        MemberLink link = Make(Links.NodeAt(_time));
        link.RecordStatus(new SlotStatus(RunId: 1));

        (await link.PingAsync(TimeSpan.FromSeconds(1))).ShouldBe(answers);

        (link.State is LinkState.Down).ShouldBe(!answers);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(100, false)]
    public async Task A_status_that_arrives_during_a_ping_does_not_end_the_grace_period(int timeouts, bool answers)
    {
        var second = TimeSpan.FromSeconds(1);
        _connect = () => new LatePeer(_time, second, timeouts);
        MemberLink link = Make(Links.NodeAt(_time));
        using ITimer statuses = _time.CreateTimer(_ => link.RecordStatus(new(RunId: 1)), null, second / 4, second);

        (await link.PingAsync(second)).ShouldBe(answers);
    }

    [Theory]
    [InlineData(0.1, false)]
    [InlineData(1.0, true)]
    public void A_failure_to_connect_marks_a_new_member_as_down_unless_its_status_has_just_arrived(
        double secondsSinceStatus, bool isDown)
    {
        _connect = () => new LatePeer(_time, TimeSpan.Zero, timeouts: 0);
        MemberLink link = Make(Links.NodeAt(_time));
        link.RecordStatus(new SlotStatus(RunId: 1));
        _time.Advance(TimeSpan.FromSeconds(secondsSinceStatus));

        _connection.OnFailure(
            new PeerException(PeerFailure.Unreachable, "b is away", new TimeoutException()), request: null);

        (link.State is LinkState.Down).ShouldBe(isDown);
    }

    [Fact]
    public void A_lost_ping_that_waits_for_a_grace_period_does_not_delay_a_members_return() =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            _connect = () => new LossyPeer(_time, _connection, lostFor: TimeSpan.FromSeconds(8));
            MemberLink link = Make(Links.NodeAt(_time));
            link.RecordStatus(new SlotStatus(RunId: 1));
            _connection.OnReply(new PeerReply(5, 0, []));
            _connection.OnFailure(
                new PeerException(PeerFailure.Unreachable, "b is away", new TimeoutException()), request: null);

            await Task.Delay(TimeSpan.FromSeconds(3), _time);

            link.State.ShouldBe(LinkState.Open);
            await Task.Delay(TimeSpan.FromSeconds(8), _time);
            _opened.Count.ShouldBe(2, "the lost ping's timeout must not mark the member as down again");
        });

    // The log and the metrics read the counter on other threads, between the failure and the end of the ping.
    [Fact]
    public void A_failed_ping_does_not_count_as_a_failed_call_even_briefly()
    {
        NodeContext node = Links.NodeAt(_time);
        Make(node);
        var timeout = new PeerException(PeerFailure.TimedOut, "b did not answer in time");
        var ping = PeerRequest.CreatePing(clock: 0);

        _connection.OnFailure(timeout, ping);
        node.Counters.PeerErrors.Value.ShouldBe(0);

        _connection.OnFailure(timeout, ping with { Operation = PeerOperation.Get });
        node.Counters.PeerErrors.Value.ShouldBe(1);
    }

    [Fact]
    public Task A_ping_never_runs_on_the_stack_of_a_send_that_has_entered_the_inline_context() => Task.Run(
        async () =>
        {
            var callerLock = new Lock();
            bool? holdsLock = null;
            _connect = () => new ObservedPeer(() => holdsLock = callerLock.IsHeldByCurrentThread);
            MemberLink link = Make(Links.NodeAt(_time));

            InlineContext.Enter();
            Task<bool> probe;
            lock (callerLock) probe = link.ProbeAsync();
            InlineContext.Exit();

            (await probe).ShouldBeTrue();
            holdsLock.ShouldBe(false);
        },
        TestContext.Current.CancellationToken);

    [Fact]
    public void The_hello_carries_the_name_and_run_ID_and_clock_of_the_local_node()
    {
        NodeContext node = Links.NodeAt(_time);
        node.Self = new Member("a", "a.test:1") { RunId = 9 };
        Make(node);

        _connection.Hello.ShouldBe(new PeerHello("a", 9, node.Clock.Now));
    }

    void ILinkObserver.OnLinkOpened(MemberLink link, PeerHello hello) => _opened.Add(hello);

    void ILinkObserver.OnLinkDown(MemberLink link, PeerException reason)
    {
    }

    IPeer IPeerTransport.Connect(Member member, IPeerObserver? observer)
    {
        _connection = observer.ShouldNotBeNull();
        return _connect();
    }

    private MemberLink Make(NodeContext node)
    {
        Member member = TestCluster.MemberNamed("b");
        GrantedReadLease granted = new ReadLeaseGrantor(node.Clock, node.Time).Add(member.Name);
        return new MemberLink(member, this, granted, new ReadLeaseCounters(), node, new(node), this);
    }

    private sealed class ObservedPeer(Action onSend) : IPeer
    {
        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            onSend();
            return new(new PeerReply(RingChecksum: 5, Clock: 0, []));
        }

        public void Dispose()
        {
        }
    }

    /// <summary>A peer that loses its first call, and answers all others.</summary>
    private sealed class LossyPeer(ManualTimeProvider time, IPeerObserver observer, TimeSpan lostFor) : IPeer
    {
        private int _calls;

        public async ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            if (++_calls == 1)
            {
                await Task.Delay(lostFor, time, cancellationToken);
                throw new PeerException(PeerFailure.TimedOut, "b did not answer in time");
            }

            var reply = new PeerReply(RingChecksum: 5, Clock: 0, []);
            observer.OnReply(reply);
            return reply;
        }
    }

    /// <summary>A peer whose first calls time out, each after a delay.</summary>
    private sealed class LatePeer(ManualTimeProvider time, TimeSpan delay, int timeouts) : IPeer
    {
        private int _calls;

        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            if (++_calls > timeouts) return new(new PeerReply(RingChecksum: 5, Clock: 0, []));
            time.Advance(delay);
            throw new PeerException(PeerFailure.TimedOut, "b did not answer in time");
        }

        public void Dispose()
        {
        }
    }
}
