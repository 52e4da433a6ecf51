using Pinyon.Cluster;
using Pinyon.NearCaching.Leases;
using Pinyon.Routing;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the queue that sends loaded entries to one replica.</summary>
public sealed class ReplicationQueueTests
{
    private readonly NodeContext _node = Links.NodeAt(new ManualTimeProvider());
    private readonly ReplicationQueue _queue;

    public ReplicationQueueTests()
    {
        var grants = new ReadLeaseGrantor(_node.Clock, _node.Time);
        var link = new MemberLink(
            new("b", "b:7946"), new NoTransport(), grants.Add("b"), new ReadLeaseCounters(), _node, Links.Unobserved);
        _queue = link.ReplicationQueue;
    }

    [Fact]
    public async Task Add_WhileACallIsInFlight_IsQueuedAndBatched()
    {
        var source = new BlockingReplicationSource();
        _queue.Add(source, Writes(1));
        _queue.Add(source, Writes(3));
        _queue.Add(source, Writes(4));

        source.Calls.ShouldBe([1]);
        source.Release();
        await source.WhenCalledAsync(2);

        source.Calls.ShouldBe([1, 7]);
        source.Release();
    }

    [Fact]
    public async Task Add_OfTwoGroups_NeverMixesThemInOneCall()
    {
        var first = new BlockingReplicationSource();
        var second = new BlockingReplicationSource();
        _queue.Add(first, Writes(1));
        _queue.Add(second, Writes(2));
        _queue.Add(first, Writes(3));
        first.Release();
        await second.WhenCalledAsync(1);
        second.Release();
        await first.WhenCalledAsync(2);

        first.Calls.ShouldBe([1, 3]);
        second.Calls.ShouldBe([2]);
        first.Release();
    }

    [Fact]
    public void Add_BeyondItsBound_CountsAsMissed()
    {
        var source = new BlockingReplicationSource();
        _queue.Add(source, Writes(1));

        _queue.Add(source, Writes(65_540));

        source.Skipped.ShouldBe(4);
    }

    [Fact]
    public async Task Add_OfLongKeys_IsBoundedByTheirBytesToo()
    {
        var source = new BlockingReplicationSource();
        _queue.Add(source, Writes(1));

        _queue.Add(source, Writes(200, length: 60_000));   // 139 of them are 8 MB
        source.Skipped.ShouldBe(61);
        source.Release();
        await source.WhenCalledAsync(2);
        source.Calls.ShouldBe([1, 18], "a call has a megabyte of keys");

        _queue.Add(source, Writes(30, length: 60_000));
        source.Skipped.ShouldBe(61 + 12, "writes in flight are no longer queued");
        source.Release();
    }

    [Fact]
    public async Task Source_ThatThrows_IsCountedAsSkippedAndTheQueueContinuesAndStops()
    {
        var broken = new BrokenSource();
        _queue.Add(broken, Writes(3));
        var source = new BlockingReplicationSource();
        _queue.Add(source, Writes(1));

        var timeout = TimeSpan.FromSeconds(20);
        await source.WhenCalledAsync(1).WaitAsync(timeout, TestContext.Current.CancellationToken);
        source.Release();
        await _queue.CloseAsync().WaitAsync(timeout, TestContext.Current.CancellationToken);

        broken.Skipped.ShouldBe(3);
    }

    [Fact]
    public async Task Stop_WithQueuedWrites_DropsThemAndCompletesWithTheCallInFlight()
    {
        var source = new BlockingReplicationSource();
        _queue.Add(source, Writes(1));
        _queue.Add(source, Writes(5));

        Task ended = _queue.CloseAsync();

        ended.IsCompleted.ShouldBeFalse();
        source.Release();
        await ended;
        source.Calls.ShouldBe([1]);
    }

    [Fact]
    public async Task Add_AfterStop_IsIgnored()
    {
        await _queue.CloseAsync();
        var source = new BlockingReplicationSource();

        _queue.Add(source, Writes(2));

        source.Skipped.ShouldBe(2);
        source.Calls.ShouldBeEmpty();
        await _queue.CloseAsync();
    }

    private static ReplicaWrite[] Writes(int count, int length = 0) => [.. Enumerable.Range(0, count)
        .Select(i => new ReplicaWrite(new CacheKey($"key-{i}".PadRight(length, '.')), Version: 1))];

    private sealed class BrokenSource : IReplicationSource
    {
        public int Skipped { get; private set; }

        public Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
            throw new InvalidOperationException("It should not throw.");

        public Task<IReadOnlyList<ReplicaWrite>> SendHintsAsync(
            MemberLink replica, IReadOnlyList<ReplicaWrite> writes) => Task.FromResult(writes);

        public void Redirect(IReadOnlyList<ReplicaWrite> writes)
        {
        }

        public void Redirect(SlotSet slots, ulong minVersion)
        {
        }

        public void QueueHints(MemberLink replica, IReadOnlyList<ReplicaWrite> missed) => Skipped += missed.Count;
    }
}
