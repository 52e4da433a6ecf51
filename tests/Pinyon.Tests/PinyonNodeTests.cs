using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

public sealed class PinyonNodeTests
{
    [Fact]
    public void A_node_rejects_groups_that_together_exceed_the_available_memory()
    {
        long each = EntryStore.AvailableBytes / 2;
        var options = new PinyonNodeOptions
        {
            Name = "a",
            Membership = new StaticMembership([new Member("a", "127.0.0.1:1")]),
            Transport = new InProcessTransport(TimeProvider.System),
            MemoryBytes = 4 * each,
            Groups = [.. "abcd".Select(name => new GroupOptions { Name = $"{name}" })],
        };

        Should.Throw<MemoryNotAvailableException>(() => new PinyonNode(options))
            .Message.ShouldStartWith($"MemoryBytes is {Quantity.FormatSize(4 * each)}, but only ");
    }

    [Fact]
    public void A_membership_provider_without_a_snapshot_causes_a_clear_error()
    {
        var options = new PinyonNodeOptions
        {
            Name = "a",
            Membership = new NoSnapshots(),
            Transport = new InProcessTransport(TimeProvider.System),
            MemoryBytes = 16 << 20,
        };

        Should.Throw<ArgumentException>(() => new PinyonNode(options))
            .Message.ShouldStartWith("Membership has no members: its Current is null.");
    }

    [Fact]
    public void A_node_that_fails_to_start_leaves_no_connection_open()
    {
        var transport = new CountedTransport();

        Should.Throw<InvalidOperationException>(() => Start(transport, new BrokenTimers(failsAtOnce: true)));

        (transport.Made, transport.Open).ShouldBe((2, 0));
    }

    [Fact]
    public async Task Dispose_releases_the_other_components_when_one_throws()
    {
        var transport = new CountedTransport();
        PinyonNode node = Start(transport, new BrokenTimers(failsAtOnce: false));
        CacheKey own = TestCluster.KeysOf(node, "a").First();
        await node.GetGroup("default").GetAsync(own, TestContext.Current.CancellationToken);

        await Should.ThrowAsync<AggregateException>(node.DisposeAsync().AsTask());

        transport.Open.ShouldBe(0);
        await Should.ThrowAsync<ObjectDisposedException>(
            async () => await node.GetGroup("default").GetAsync(own, TestContext.Current.CancellationToken));
        await node.DisposeAsync();
    }

    [Fact]
    public async Task A_second_Dispose_call_also_waits_for_the_running_tick()
    {
        var transport = new CountedTransport();
        var tick = new TaskCompletionSource();
        PinyonNode node = Start(transport, new BusyTimers(tick.Task));

        Task first = node.DisposeAsync().AsTask();
        Task second = node.DisposeAsync().AsTask();

        second.IsCompleted.ShouldBeFalse();
        await node.GetGroup("default").GetAsync(TestCluster.KeysOf(node, "a").First(), CancellationToken.None);
        tick.SetResult();
        await Task.WhenAll(first, second);
        transport.Open.ShouldBe(0);
    }

    private static PinyonNode Start(CountedTransport transport, TimeProvider time) => new(new PinyonNodeOptions
    {
        Name = "a",
        Membership = new StaticMembership([.. "abc".Select(name => TestCluster.MemberNamed($"{name}"))]),
        Transport = transport,
        MemoryBytes = 16 << 20,
        TimeProvider = time,
    });

    private sealed class NoSnapshots : IMembershipProvider
    {
        public MembershipSnapshot Current => null!;

        public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) => null!;
    }

    private sealed class CountedTransport : IPeerTransport
    {
        public int Made { get; private set; }

        public int Open { get; private set; }

        public IPeer Connect(Member member, IPeerObserver? observer = null)
        {
            Made++;
            Open++;
            return new CountedPeer(this);
        }

        private sealed class CountedPeer(CountedTransport transport) : IPeer
        {
            public ValueTask<PeerReply> SendAsync(
                PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
                throw new PeerException(PeerFailure.Unreachable, "There is nobody.");

            public void Dispose() => transport.Open--;
        }
    }

    /// <summary>A clock whose timers never fire, and whose timers finish disposing when a task completes.</summary>
    private sealed class BusyTimers(Task end) : TimeProvider, IVirtualTime, ITimer
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            this;

        // The clock stands still, because a node that misses its ticks would take that for a pause, and stop serving.
        public override long GetTimestamp() => 1L << 40;

        public bool Change(TimeSpan dueTime, TimeSpan period) => true;

        public void Dispose()
        {
        }

        public ValueTask DisposeAsync() => new(end);
    }

    /// <summary>A clock whose timers throw when they are created or disposed.</summary>
    private sealed class BrokenTimers(bool failsAtOnce) : TimeProvider, IVirtualTime
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            failsAtOnce ? throw new InvalidOperationException("There are no timers.") : new Timer();

        private sealed class Timer : ITimer
        {
            public bool Change(TimeSpan dueTime, TimeSpan period) => true;

            public void Dispose() => throw new InvalidOperationException("It cannot end.");

            public ValueTask DisposeAsync() => throw new InvalidOperationException("It cannot end.");
        }
    }
}
