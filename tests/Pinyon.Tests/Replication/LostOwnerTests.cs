using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Replication;

/// <summary>Without replicas, a fallback serves the keys of a lost owner and later hands its writes back.</summary>
public sealed class LostOwnerTests : IAsyncDisposable
{
    private static readonly TimeSpan Noticed = TimeSpan.FromSeconds(1.7);
    private static readonly TimeSpan Returned = TimeSpan.FromSeconds(3);

    private readonly ScriptedLoader _loader = new();
    private readonly ReplicaCluster _cluster = new(ReplicaCluster.Group.With(group => group.ReplicaCount = 0));
    private readonly ReplicaCluster _loading;

    public LostOwnerTests() => _loading = new ReplicaCluster(ReplicaCluster.Group.With(group =>
    {
        group.ReplicaCount = 0;
        group.Loader = _loader.LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
    }));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _loading.DisposeAsync();
    }

    [Fact]
    public void The_fallback_node_serves_requests_for_a_dead_owner_without_delay() => _cluster.Run(async () =>
    {
        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);
        long began = _cluster.Time.GetTimestamp();

        await _cluster.SetAsync(_cluster.Other, "nut");
        (await _cluster.GetAsync(_cluster.Replica)).ShouldBe("nut");
        await _cluster.RemoveAsync(_cluster.Replica);
        (await _cluster.GetAsync(_cluster.Other)).ShouldBeNull();

        _cluster.Time.GetElapsedTime(began).ShouldBe(TimeSpan.Zero);
    });

    [Fact]
    public void Only_the_first_read_and_write_wait_for_a_frozen_owner() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Other, "nut");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Held);

        (await TimeOfAsync(() => _cluster.GetAsync(_cluster.Other))).ShouldBeInRange(TimeSpan.FromSeconds(1), Noticed);
        (await TimeOfAsync(() => _cluster.GetAsync(_cluster.Other))).ShouldBe(TimeSpan.Zero);
        (await TimeOfAsync(() => _cluster.SetAsync(_cluster.Other, "new"))).ShouldBeLessThan(Noticed);
        (await TimeOfAsync(() => _cluster.SetAsync(_cluster.Other, "newer"))).ShouldBe(TimeSpan.Zero);
        (await _cluster.GetAsync(_cluster.Replica)).ShouldBe("newer");
    });

    [Fact]
    public void A_slow_owner_is_not_marked_as_down() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Other, "nut");
        var never = new TaskCompletionSource();
        _cluster.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Load ? never.Task : Task.CompletedTask);

        CacheFailure? failure = null;
        try
        {
            await _cluster.GetAsync(_cluster.Other);
        }
        catch (CacheException error)
        {
            failure = error.Failure;
        }

        failure.ShouldBe(CacheFailure.TimedOut);
        LinkToOwner.State.ShouldBe(LinkState.Open);
    });

    [Fact]
    public void One_broken_connection_does_not_mark_a_member_as_down() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Other, "nut");

        ((IPeerObserver)LinkToOwner).OnFailure(
            new PeerException(PeerFailure.Unreachable, "the connection was reset"), request: null);
        (await LinkToOwner.ProbeAsync()).ShouldBeTrue();

        LinkToOwner.State.ShouldBe(LinkState.Open);
    });

    [Fact]
    public void A_returning_owner_is_detected_and_receives_the_fallback_writes() => _cluster.Run(async () =>
    {
        CacheKey removed = TestCluster.KeysOf(_cluster["a"], _cluster.Owner).First(ReplicaIsFallbackFor);
        await _cluster.SetAsync(_cluster.Other, "old");
        await _cluster.On(_cluster.Other).SetAsync(removed, new CacheValue("old"u8.ToArray()), Cancellation);
        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);
        await _cluster.SetAsync(_cluster.Other, "new");
        await _cluster.On(_cluster.Other).RemoveAsync(removed, Cancellation);

        _cluster.Set(_cluster.Owner, InProcessLinkState.Up);
        await Task.Delay(Returned, _cluster.Time);

        LinkToOwner.State.ShouldBe(LinkState.Open);
        foreach (string node in (string[])["a", "b", "c"])
        {
            (await _cluster.GetAsync(node)).ShouldBe("new");
            (await _cluster.GetAsync(node, removed)).ShouldBeNull();
        }

        await Task.Delay(_cluster[_cluster.Replica].Views.OldViewTimeout, _cluster.Time);
        (await _cluster.TextAtAsync(_cluster.Replica))
            .ShouldBeNull("the fallback drops the writes that it has handed back");
    });

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    [InlineData(400_000)]
    public void A_stale_write_that_a_frozen_owner_receives_on_resuming_undoes_nothing(int length) =>
        _cluster.Run(async () =>
        {
            await _cluster.SetAsync(_cluster.Other, "first");
            _cluster.Set(_cluster.Owner, InProcessLinkState.Held);
            await _cluster.SetAsync(_cluster.Other, new string('2', length));
            await _cluster.SetAsync(_cluster.Other, "third");

            _cluster.Set(_cluster.Owner, InProcessLinkState.Up);
            await Task.Delay(Returned, _cluster.Time);

            (await _cluster.GetAsync(_cluster.Other)).ShouldBe("third");
            _cluster[_cluster.Owner].Statistics.WritesPastDeadline.ShouldBe(1);
        });

    [Fact]
    public async Task A_fallback_node_rejects_writes_while_it_can_reach_the_owner()
    {
        (await WriteInsteadAsync(new PeerItem(_cluster.Key, "nut"u8.ToArray())))
            .ShouldBe(PeerStatus.RejectedByFallback);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();

        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);

        (await WriteInsteadAsync(new PeerItem(_cluster.Key, "nut"u8.ToArray()))).ShouldBe(PeerStatus.Stored);
    }

    [Fact]
    public void Writes_fail_when_only_the_caller_is_partitioned_from_the_owner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b')); // b is the fallback for a, and can reach a
            cluster.Transport.SetLink(
                TestCluster.MemberNamed("c"), TestCluster.MemberNamed("a"), InProcessLinkState.Refused);

            CacheFailure? failure = null;
            try
            {
                await cluster.SetAsync('c', key, "new");
            }
            catch (CacheException error)
            {
                failure = error.Failure;
            }

            failure.ShouldBe(CacheFailure.OwnerUnreachable);
            (await cluster.GetAsync('c', key)).ShouldBeNull("reads are answered all the same");
            cluster.StoredAt('b', key).ShouldBeNull();
        });

    [Fact]
    public async Task A_member_addressed_with_the_wrong_fallback_rank_replies_Moved()
    {
        var header = new PeerHeader(_cluster["a"].RingChecksum, 0, IsRedirected: false, 0) { FallbackRank = 1 };
        var request = new PeerRequest(PeerOperation.Get, "default", header, [new PeerItem(_cluster.Key)]);

        PeerReply reply = await _cluster[_cluster.Other].Handler.HandleAsync(request, Cancellation);

        reply.Results[0].Status.ShouldBe(PeerStatus.Moved);
    }

    [Fact]
    public void An_outage_loads_a_key_at_most_twice_and_the_next_outage_loads_it_afresh() => _loading.Run(async () =>
    {
        _loading.Set(_loading.Owner, InProcessLinkState.Held);
        await Task.WhenAll(Enumerable.Range(0, 20)
            .Select(i => _loading.GetAsync(i % 2 == 0 ? _loading.Replica : _loading.Other)));
        _loader.Calls.Count.ShouldBe(1);
        await Task.Delay(Returned, _loading.Time);

        _loading.Set(_loading.Owner, InProcessLinkState.Up);
        await Task.Delay(Returned + Returned, _loading.Time);
        int calls = _loader.Calls.Count;
        calls.ShouldBeLessThanOrEqualTo(2);

        _loading.Set(_loading.Owner, InProcessLinkState.Refused);
        await _loading.GetAsync(_loading.Other);
        _loader.Calls.Count.ShouldBe(calls + 1);
    });

    private MemberLink LinkToOwner => _cluster[_cluster.Other].View.GetOwnerLink(_cluster.Key.Slot)!;

    private bool ReplicaIsFallbackFor(CacheKey key) =>
        _cluster[_cluster.Replica].View.IsFallbackNode(key.Slot, 1);

    private async Task<TimeSpan> TimeOfAsync(Func<Task> request)
    {
        long began = _cluster.Time.GetTimestamp();
        await request();
        return _cluster.Time.GetElapsedTime(began);
    }

    private async Task<PeerStatus> WriteInsteadAsync(PeerItem item)
    {
        var header = new PeerHeader(_cluster["a"].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue)
        {
            FallbackRank = 1,
        };
        PeerReply reply = await _cluster[_cluster.Replica].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Set, "default", header, [item]), Cancellation);
        return reply.Results[0].Status;
    }
}
