using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Replication;

/// <summary>Replicas have every acknowledged write, with all of its properties.</summary>
public sealed class ReplicaWriteTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    [InlineData("c")]
    public async Task A_set_through_any_node_leaves_the_replica_identical_to_the_owner(string writer)
    {
        var value = new CacheValue("nut"u8.ToArray(), flags: 7, TimeSpan.FromSeconds(60));
        await _cluster.On(writer).SetAsync(_cluster.Key, value, Cancellation);

        PeerResult owner = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
        (replica.Version, replica.Flags, replica.TimeToLive).ShouldBe((owner.Version, 7U, 60_000));
        (await _cluster.TextAtAsync(_cluster.Other)).ShouldBeNull();
    }

    [Fact]
    public async Task A_jittered_time_to_live_is_the_same_at_the_owner_and_the_replica()
    {
        await using var cluster = new ReplicaCluster(
            ReplicaCluster.Group.With(group => group.TimeToLive = TimeSpan.FromMinutes(10)));

        await cluster.SetAsync(cluster.Other, "nut");

        long remaining = (await cluster.StoredAtAsync(cluster.Owner)).TimeToLive;
        remaining.ShouldBeInRange(540_000, 599_999);
        (await cluster.StoredAtAsync(cluster.Replica)).TimeToLive.ShouldBe(remaining);
    }

    [Fact]
    public async Task An_unread_entry_expires_at_the_replica_after_its_time_to_idle()
    {
        var value = new CacheValue("nut"u8.ToArray()) { TimeToIdle = TimeSpan.FromSeconds(10) };
        await _cluster.On("a").SetAsync(_cluster.Key, value, Cancellation);

        _cluster.Time.Advance(TimeSpan.FromSeconds(9));
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
        _cluster.Time.Advance(TimeSpan.FromSeconds(11));
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
    }

    [Fact]
    public async Task A_conditional_set_is_replicated_only_if_it_is_applied()
    {
        await _cluster.SetAsync("a", "nut");
        ulong version = (await _cluster.On("a").GetIfPresentAsync(_cluster.Key, Cancellation))!.Value.Version;

        await _cluster.On("b").TrySetAsync(
            _cluster.Key, new CacheValue("no"u8.ToArray()), WriteCondition.IfVersion(version - 1), Cancellation);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
        SetResult set = await _cluster.On("b").TrySetAsync(
            _cluster.Key, new CacheValue("cone"u8.ToArray()), WriteCondition.IfVersion(version), Cancellation);

        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("cone");
        replica.Version.ShouldBe(set.Version);
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    [InlineData("c")]
    public async Task A_removal_through_any_node_leaves_a_tombstone_at_the_replica(string writer)
    {
        await _cluster.SetAsync("a", "nut");
        ulong before = (await _cluster.StoredAtAsync(_cluster.Owner)).Version;

        await _cluster.RemoveAsync(writer);

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
        PeerResult late = await _cluster.SendAsync(_cluster.Replica, before, "nut");
        late.Status.ShouldBe(PeerStatus.ConditionFailed);
        late.Version.ShouldBeGreaterThan(before);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull("a tombstone is there");
    }

    [Fact]
    public async Task A_removal_reaches_the_replica_even_if_the_owner_lacks_the_entry()
    {
        await _cluster.SendAsync(_cluster.Replica, 7, "left behind");

        await _cluster.RemoveAsync("a");

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
    }

    [Fact]
    public async Task A_set_waits_for_the_reply_of_the_replica_before_it_is_acknowledged()
    {
        var gate = new TaskCompletionSource();
        _cluster.Transport.BeforeReply = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate ? gate.Task : Task.CompletedTask);

        Task set = _cluster.SetAsync(_cluster.Owner, "nut");
        Task far = _cluster.SetAsync(_cluster.Other, "cone");

        (set.IsCompleted, far.IsCompleted).ShouldBe((false, false));
        (await _cluster.GetAsync(_cluster.Other)).ShouldBe("cone", "readers do not wait");
        gate.SetResult();
        await set;
        await far;
    }

    [Fact]
    public async Task SetMany_replicates_keys_with_the_same_owner_and_replica_in_one_call()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 50).Select(i => new CacheKey($"{{pine}}-{i}"))];
        var value = new CacheValue("nut"u8.ToArray());

        await _cluster.On("a").SetManyAsync([.. keys.Select(key => new BatchWrite(key, value))], Cancellation);

        _cluster.Sent(_cluster.Replica).ShouldBe(1);
        foreach (CacheKey key in keys)
        {
            (await _cluster.TextAtAsync(_cluster.Replica, key)).ShouldBe("nut");
        }

        _cluster.On(_cluster.Owner).Statistics.Replicas.ShouldBe(new ReplicaStatistics { Replicated = 50 });
    }

    [Fact]
    public async Task The_later_set_wins_when_replication_messages_are_reordered()
    {
        var gate = new TaskCompletionSource();
        int sent = 0;
        _cluster.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate && sent++ == 0 ? gate.Task : Task.CompletedTask);
        Task first = _cluster.SetAsync(_cluster.Owner, "first");

        await _cluster.SetAsync(_cluster.Owner, "second");
        gate.SetResult();
        await first;

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("second");
        (await _cluster.TextAtAsync(_cluster.Owner)).ShouldBe("second");
        _cluster.Sent(_cluster.Replica).ShouldBe(2, "what the owner has wins already");
    }

    [Fact]
    public async Task A_set_succeeds_and_counts_a_skipped_copy_when_the_replica_is_unreachable()
    {
        _cluster.Set(_cluster.Replica, InProcessLinkState.Refused);

        await _cluster.SetAsync(_cluster.Other, "nut");

        (await _cluster.GetAsync(_cluster.Other)).ShouldBe("nut");
        _cluster.On(_cluster.Owner).Statistics.Replicas.Skipped.ShouldBe(1);
    }

    [Fact]
    public void A_set_is_acknowledged_after_a_second_if_the_replica_does_not_answer() => _cluster.Run(async () =>
    {
        _cluster.Set(_cluster.Replica, InProcessLinkState.Silent);

        await _cluster.SetAsync(_cluster.Other, "nut");

        _cluster.Time.Elapsed.ShouldBe(TimeSpan.FromSeconds(1), TimeSpan.FromMilliseconds(10));
        _cluster.On(_cluster.Owner).Statistics.Replicas.Skipped.ShouldBe(1);
    });

    [Fact]
    public async Task The_replica_rejects_a_write_that_arrives_after_the_tombstone_lifetime()
    {
        PeerRequest request = _cluster.RequestOf(
            _cluster.Replica, new PeerItem(_cluster.Key) { State = new PeerEntryState(7) });
        ulong sent = new HybridClock(_cluster.Time).Now;
        ulong notAfter = 0;
        _cluster.Transport.BeforeDelivery = (_, seen) =>
        {
            notAfter = seen.Operation is PeerOperation.Replicate ? seen.Header.NotAfter : notAfter;
            return ValueTask.CompletedTask;
        };
        await _cluster.SetAsync("a", "nut");
        HybridClock.Between(sent, notAfter).ShouldBe(TimeSpan.FromMinutes(10));

        _cluster.Time.Advance(TimeSpan.FromMinutes(11));
        PeerReply reply = await _cluster[_cluster.Replica].Handler.HandleAsync(
            request with { Header = request.Header with { NotAfter = notAfter } }, Cancellation);

        reply.Results[0].Status.ShouldBe(PeerStatus.Refused);
        PeerReply inTime = await _cluster[_cluster.Replica].Handler.HandleAsync(request, Cancellation);
        inTime.Results[0].Status.ShouldBe(PeerStatus.ConditionFailed);
    }

    [Theory]
    [InlineData(2, 2)]
    [InlineData(3, 2)]
    public async Task A_set_is_stored_by_all_available_replicas(int replicas, int stored)
    {
        await using var cluster = new ReplicaCluster(ReplicaCluster.Group.With(group => group.ReplicaCount = replicas));

        await cluster.SetAsync("a", "nut");

        foreach (string name in (string[])["a", "b", "c"])
        {
            (await cluster.TextAtAsync(name)).ShouldBe("nut");
        }

        cluster.On(cluster.Owner).Statistics.Replicas.Replicated.ShouldBe(stored);
    }

    [Fact]
    public async Task A_set_is_not_replicated_when_the_replica_count_is_zero()
    {
        await using var cluster = new ReplicaCluster(ReplicaCluster.Group.With(group => group.ReplicaCount = 0));

        await cluster.SetAsync("a", "nut");

        (cluster.Sent("a") + cluster.Sent("b") + cluster.Sent("c")).ShouldBe(0);
    }

    [Fact]
    public async Task Explain_names_the_replicas_of_a_key()
    {
        foreach (string name in (string[])["a", "b", "c"])
        {
            KeyExplanation explanation = await _cluster.On(name).ExplainAsync(_cluster.Key, Cancellation);

            explanation.Replicas.Select(member => member.Name).ShouldBe([_cluster.Replica]);
        }
    }
}
