using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>While an owner is unreachable, the first reachable replica serves reads.</summary>
public sealed class FallbackTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly ReplicaCluster _cluster;
    private readonly ReplicaCluster _plain = new();

    public FallbackTests() =>
        _cluster = new ReplicaCluster(ReplicaCluster.Group.With(group => group.Loader = _loader.LoadAsync));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _plain.DisposeAsync();
    }

    [Fact]
    public async Task A_get_reads_the_replica_when_the_owner_is_down()
    {
        await _plain.SetAsync("a", "nut");
        _plain.Set(_plain.Owner, InProcessLinkState.Refused);

        foreach (string node in (string[])[_plain.Replica, _plain.Other])
        {
            (await _plain.GetAsync(node)).ShouldBe("nut", $"through {node}");
            CacheEntry? seen = await _plain.On(node).GetIfPresentAsync(_plain.Key, Cancellation);
            ScriptedLoader.TextOf(seen).ShouldBe("nut");
        }

        _plain.On(_plain.Other).Statistics.Replicas.FallbackReads.ShouldBe(2);
        Member replica = TestCluster.MemberNamed(_plain.Replica);
        _plain.Transport.GetRequestCount(replica, PeerOperation.Load).ShouldBe(1);
        _plain.Transport.GetRequestCount(replica, PeerOperation.Get).ShouldBe(1);
    }

    [Fact]
    public async Task A_removed_key_stays_removed_when_the_owner_is_down()
    {
        await _plain.SetAsync("a", "nut");
        await _plain.RemoveAsync("a");
        _plain.Set(_plain.Owner, InProcessLinkState.Refused);

        (await _plain.GetAsync(_plain.Replica)).ShouldBeNull();
        (await _plain.GetAsync(_plain.Other)).ShouldBeNull();
    }

    [Fact]
    public async Task GetMany_returns_all_keys_when_one_owner_is_down()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 100).Select(i => new CacheKey($"key-{i}"))];
        var value = new CacheValue("nut"u8.ToArray());
        await _plain.On("a").SetManyAsync([.. keys.Select(key => new BatchWrite(key, value))], Cancellation);
        _plain.Set("b", InProcessLinkState.Refused);

        foreach (string node in (string[])["a", "c"])
        {
            IReadOnlyList<BatchGetResult> read = await _plain.On(node).GetManyAsync(keys, Cancellation);

            read.ShouldAllBe(result => result.Error == null && result.Entry != null);
        }
    }

    [Fact]
    public async Task The_fallback_node_loads_a_missing_key_once_when_the_owner_is_down()
    {
        _loader.Hold();
        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);

        Task<string?>[] gets = [.. Enumerable.Range(0, 20)
            .Select(i => _cluster.GetAsync(i % 2 == 0 ? _cluster.Replica : _cluster.Other))];
        await _loader.WhenCalledAsync(Cancellation);
        _loader.Release(ScriptedLoader.Text("loaded"));

        (await Task.WhenAll(gets)).ShouldAllBe(text => text == "loaded");
        (await _cluster.GetAsync(_cluster.Other)).ShouldBe("loaded");
        _loader.Calls.Count.ShouldBe(1);
        _cluster.On(_cluster.Replica).Statistics.LocalLoads.ShouldBe(1);
    }

    [Fact]
    public async Task GetMany_loads_the_missing_keys_of_a_down_owner_at_fallback_nodes()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 20).Select(i => new CacheKey($"key-{i}"))];
        _cluster.Set("b", InProcessLinkState.Refused);

        IReadOnlyList<BatchGetResult> read = await _cluster.On("a").GetManyAsync(keys, Cancellation);

        read.ShouldAllBe(result => result.Error == null && result.Entry != null);
        _loader.Calls.Count.ShouldBe(20);
    }

    [Fact]
    public async Task The_second_replica_serves_a_get_when_the_owner_and_first_replica_are_down()
    {
        await using var cluster = new ReplicaCluster(ReplicaCluster.Group.With(group => group.ReplicaCount = 2));
        await cluster.SetAsync("a", "nut");
        cluster.Set(cluster.Owner, InProcessLinkState.Refused);
        cluster.Set(cluster.Replica, InProcessLinkState.Refused);

        (await cluster.GetAsync(cluster.Other)).ShouldBe("nut");
        cluster.On(cluster.Other).Statistics.Replicas.FallbackReads.ShouldBe(1);
    }

    [Fact]
    public async Task A_get_misses_when_the_owner_and_all_replicas_are_down()
    {
        await _plain.SetAsync("a", "nut");
        _plain.Set(_plain.Owner, InProcessLinkState.Refused);
        _plain.Set(_plain.Replica, InProcessLinkState.Refused);

        (await _plain.GetAsync(_plain.Other)).ShouldBeNull();
    }

    [Fact]
    public void A_get_to_a_slow_but_live_owner_times_out_instead_of_failing_over() => _plain.Run(async () =>
    {
        // A slow loader is not a dead owner.
        await _plain.SetAsync("a", "nut");
        var never = new TaskCompletionSource();
        _plain.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Load ? never.Task : Task.CompletedTask);

        CacheFailure? failure = null;
        try
        {
            await _plain.GetAsync(_plain.Other);
        }
        catch (CacheException error)
        {
            failure = error.Failure;
        }

        failure.ShouldBe(CacheFailure.TimedOut);
        _plain.On(_plain.Other).Statistics.Replicas.FallbackReads.ShouldBe(0);
    });

    [Fact]
    public void The_replica_stores_a_write_for_a_down_owner_and_hands_it_off_later() => _plain.Run(async () =>
    {
        await _plain.SetAsync("a", "nut");
        _plain.Set(_plain.Owner, InProcessLinkState.Refused);

        foreach (string node in (string[])[_plain.Replica, _plain.Other])
        {
            await _plain.SetAsync(node, $"cone of {node}");
            (await _plain.GetAsync(_plain.Other)).ShouldBe($"cone of {node}");
        }

        _plain.Set(_plain.Owner, InProcessLinkState.Up);
        await Task.Delay(TimeSpan.FromSeconds(3), _plain.Time);

        (await _plain.TextAtAsync(_plain.Owner)).ShouldBe($"cone of {_plain.Other}");
        (await _plain.TextAtAsync(_plain.Replica)).ShouldBe($"cone of {_plain.Other}");
    });

    [Fact]
    public void Late_replication_from_a_returning_owner_undoes_no_fallback_write() => _plain.Run(async () =>
    {
        var held = new TaskCompletionSource();
        _plain.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate ? held.Task : Task.CompletedTask);
        Task old = _plain.SetAsync(_plain.Owner, "old");
        await Task.Delay(TimeSpan.FromMilliseconds(10), _plain.Time);
        _plain.Set(_plain.Owner, InProcessLinkState.Refused);
        await _plain.SetAsync(_plain.Other, "new");

        _plain.Set(_plain.Owner, InProcessLinkState.Up);
        held.SetResult();
        await old;
        await Task.Delay(TimeSpan.FromSeconds(3), _plain.Time);

        foreach (string node in (string[])["a", "b", "c"]) (await _plain.GetAsync(node)).ShouldBe("new");
    });

    [Fact]
    public async Task A_value_served_by_a_fallback_node_is_not_near_cached()
    {
        await using var cluster =
            new ReplicaCluster(ReplicaCluster.Group.With(group => group.NearCacheMinReadsPerSecond = 0));
        await cluster.SetAsync("a", "nut");
        cluster.Set(cluster.Owner, InProcessLinkState.Refused);

        for (int i = 0; i < 5; i++)
        {
            (await cluster.GetAsync(cluster.Other)).ShouldBe("nut");
        }

        cluster.Transport.GetRequestCount(TestCluster.MemberNamed(cluster.Replica), PeerOperation.Load).ShouldBe(5);
        cluster.On(cluster.Replica).Statistics.NearCache.Granted.ShouldBe(0);
    }
}
