using Pinyon.Cluster;
using Pinyon.NearCaching.Leases;
using Pinyon.Routing;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests that writes which a replica missed are resent until the replica accepts them.</summary>
public sealed class HintQueueTests
{
    private static readonly CacheKey Key = new("pine");

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public void Add_RejectedHint_IsResentUntilAccepted() => Run(async hints =>
    {
        var source = new RefusingSource(refusals: 3);
        hints.Add(source, [new ReplicaWrite(Key, 7)]);
        hints.IsEmpty.ShouldBeFalse();

        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        source.Sent.ShouldBe([7, 7, 7, 7]);
        hints.IsEmpty.ShouldBeTrue();
    });

    [Fact]
    public void Add_KeyAlreadyQueued_SendsOnlyItsLastWrite() => Run(async hints =>
    {
        var source = new RefusingSource(refusals: 1);
        hints.Add(source, [new ReplicaWrite(Key, 7)]);
        await Task.Delay(TimeSpan.FromMilliseconds(100), _time);
        hints.Add(source, [new ReplicaWrite(Key, 8)]);
        hints.Add(source, [new ReplicaWrite(Key, 9)]);

        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        source.Sent.ShouldBe([7, 9]);
    });

    [Fact]
    public void Stop_WithQueuedHints_DropsThem() => Run(async hints =>
    {
        var source = new RefusingSource(refusals: 1);
        hints.Add(source, [new ReplicaWrite(Key, 7)]);
        await Task.Delay(TimeSpan.FromMilliseconds(100), _time);

        hints.Close();
        hints.Add(source, [new ReplicaWrite(Key, 8)]);
        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        source.Sent.ShouldBe([7]);
        hints.IsEmpty.ShouldBeTrue();
    });

    [Fact]
    public void Stop_AfterTheMemberRestarted_PassesQueuedAndInFlightHintsToTheNewLink() => Run(async hints =>
    {
        MemberLink successor = NewLink();
        var source = new RefusingSource(refusals: 1);
        var other = new CacheKey("oak");
        hints.Add(source, [new ReplicaWrite(Key, 7)]);
        await Task.Yield(); // the hint is now in flight
        hints.Add(source, [new ReplicaWrite(other, 8)]);

        hints.Close(successor.Hints);
        hints.Add(source, [new ReplicaWrite(other, 9)]);
        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        source.Sent[1..].ShouldBe([9ul, 7ul], ignoreOrder: true);
        source.Replicas[1..].ShouldAllBe(replica => replica == successor);
    });

    [Fact]
    public void Add_OfLongKeys_IsBoundedByTheirBytes() => Run(async hints =>
    {
        var source = new RefusingSource(refusals: 0);
        ReplicaWrite[] writes = [.. Enumerable.Range(0, 200)
            .Select(i => new ReplicaWrite(new CacheKey($"key-{i}".PadRight(60_000, '.')), Version: 1))];

        hints.Add(source, writes);   // 139 of them are 8 MB

        await Task.Delay(TimeSpan.FromSeconds(1), _time);
        source.Sent.Count.ShouldBe(139);
    });

    [Fact]
    public void Source_ThatThrows_IsRetried() => Run(async hints =>
    {
        var source = new RefusingSource(refusals: 0) { Throws = true };
        hints.Add(source, [new ReplicaWrite(Key, 7)]);
        await Task.Delay(TimeSpan.FromMilliseconds(100), _time);

        source.Throws = false;
        await Task.Delay(TimeSpan.FromSeconds(1), _time);

        source.Sent.ShouldBe([7]);
        hints.IsEmpty.ShouldBeTrue();
    });

    private void Run(Func<HintQueue, Task> test) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), () => test(NewLink().Hints));

    private MemberLink NewLink()
    {
        NodeContext node = Links.NodeAt(_time);
        GrantedLease lease = new ReadLeaseGrantor(node.Clock, node.Time).Add("b");
        return new MemberLink(
            new("b", "b:7946"), new NoTransport(), lease, new ReadLeaseCounters(), node, Links.Unobserved);
    }

    private sealed class RefusingSource(int refusals) : IReplicationSource
    {
        public List<ulong> Sent { get; } = [];

        public List<MemberLink> Replicas { get; } = [];

        public bool Throws { get; set; }

        public Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) => Task.CompletedTask;

        public Task<IReadOnlyList<ReplicaWrite>> SendHintsAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes)
        {
            if (Throws) throw new InvalidOperationException("It should not throw.");
            Replicas.AddRange(writes.Select(_ => replica));
            Sent.AddRange(writes.Select(write => write.Version));
            return Task.FromResult(Sent.Count <= refusals ? writes : []);
        }

        public void Redirect(IReadOnlyList<ReplicaWrite> writes)
        {
        }

        public void Redirect(SlotSet slots, ulong minVersion)
        {
        }

        public void QueueHints(MemberLink replica, IReadOnlyList<ReplicaWrite> missed)
        {
        }
    }
}
