using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>Tests higher versions at replicas, and clears while entries are in flight.</summary>
public sealed class ReplicaVersionTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private ulong InAnHour => (ulong)_cluster.Time.GetUtcNow().AddHours(1).ToUnixTimeMilliseconds() << 16;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_set_is_reissued_above_a_higher_replica_version_before_it_is_acknowledged()
    {
        await _cluster.SendAsync(_cluster.Replica, InAnHour, "ahead");

        SetResult set = await _cluster.On(_cluster.Other).TrySetAsync(
            _cluster.Key, new CacheValue("nut"u8.ToArray()), WriteCondition.IfAbsent, Cancellation);

        set.Version.ShouldBeGreaterThan(InAnHour);
        (await _cluster.StoredAtAsync(_cluster.Owner)).Version.ShouldBe(set.Version);
        (await _cluster.StoredAtAsync(_cluster.Replica)).Version.ShouldBe(set.Version);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_removal_is_reissued_above_a_higher_version_at_the_replica()
    {
        await _cluster.SendAsync(_cluster.Replica, InAnHour, "ahead");

        await _cluster.RemoveAsync(_cluster.Other);

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
        (await _cluster.SendAsync(_cluster.Replica, InAnHour, "ahead")).Version.ShouldBeGreaterThan(InAnHour);
        await _cluster.SendAsync(_cluster.Owner, InAnHour, "ahead");
        (await _cluster.TextAtAsync(_cluster.Owner)).ShouldBeNull();
    }

    [Fact]
    public async Task A_set_ignores_a_replica_version_more_than_a_day_in_the_future()
    {
        _cluster.Transport.Listen(TestCluster.MemberNamed(_cluster.Replica), new ScriptedPeer(request => new PeerReply(
            request.Header.RingChecksum,
            request.Header.Clock,
            [new PeerResult(PeerStatus.ConditionFailed, Version: ulong.MaxValue - 1)])));

        await _cluster.SetAsync(_cluster.Owner, "nut");

        (await _cluster.StoredAtAsync(_cluster.Owner)).Version.ShouldBeLessThan(InAnHour);
    }

    [Fact]
    public void A_former_fallback_node_refuses_an_older_entry_by_version_instead_of_as_busy() =>
        _cluster.Run(async () =>
        {
            _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);
            await _cluster.SetAsync(_cluster.Replica, "instead");
            _cluster.Set(_cluster.Owner, InProcessLinkState.Up);
            await Task.Delay(TimeSpan.FromSeconds(10), _cluster.Time);

            PeerResult older = await _cluster.SendAsync(_cluster.Replica, version: 5, "older");

            older.Status.ShouldBe(PeerStatus.ConditionFailed, "a busy reply would make the sender retry");
        });

    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(ulong.MaxValue - 1)]
    public async Task An_impossible_replicated_version_is_rejected_and_does_not_affect_later_sets(ulong version)
    {
        (await _cluster.SendAsync(_cluster.Owner, version, "nonsense")).Status.ShouldBe(PeerStatus.DeadlineExceeded);
        (await _cluster.SendAsync(_cluster.Owner, version, null)).Status.ShouldBe(PeerStatus.DeadlineExceeded);

        await Task.Run(() => _cluster.SetAsync(_cluster.Owner, "nut"), Cancellation)
            .WaitAsync(TimeSpan.FromSeconds(20), Cancellation);

        (await _cluster.StoredAtAsync(_cluster.Owner)).Version.ShouldBeLessThan(InAnHour);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_set_overtaken_by_a_removal_during_replication_does_not_resurrect_the_key()
    {
        // The replica refuses the set because of the removal, whose version is the owner's own.
        var gate = new TaskCompletionSource();
        int sent = 0;
        _cluster.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate && sent++ == 0 ? gate.Task : Task.CompletedTask);
        Task set = _cluster.SetAsync(_cluster.Owner, "nut");
        await _cluster.RemoveAsync(_cluster.Owner);
        gate.SetResult();
        await set;

        (await _cluster.TextAtAsync(_cluster.Owner)).ShouldBeNull();
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_clear_or_tag_removal_invalidates_the_entries_of_the_replica(bool isTag)
    {
        await SetTaggedAsync(_cluster);

        await ClearAsync(_cluster, isTag);

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
        await SetTaggedAsync(_cluster);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_clear_invalidates_an_entry_in_flight_to_a_replica_whose_clock_is_behind(bool isTag)
    {
        // The owner's clock is ahead, so its entry is above the watermark that the replica's clock gives the clear.
        string owner = _cluster.Owner;
        await using var cluster = new ReplicaCluster(
            ahead: name => name == owner ? TimeSpan.FromMinutes(1) : TimeSpan.Zero);
        var gate = new TaskCompletionSource();
        cluster.Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate ? gate.Task : Task.CompletedTask);
        Task set = SetTaggedAsync(cluster);

        await ClearAsync(cluster, isTag);
        gate.SetResult();
        await set;

        (await cluster.TextAtAsync(cluster.Owner)).ShouldBeNull();
        (await cluster.TextAtAsync(cluster.Replica)).ShouldBeNull();
    }

    [Fact]
    public async Task A_clear_with_a_watermark_far_in_the_future_invalidates_no_later_write()
    {
        var header = new PeerHeader(_cluster["a"].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        PeerItem item = default(PeerItem) with { Detail = new InvalidationRound(ulong.MaxValue) };
        await _cluster[_cluster.Owner].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Clear, "default", header, [item]), Cancellation);

        await _cluster.SetAsync("a", "nut");

        (await _cluster.GetAsync("a")).ShouldBe("nut");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_set_is_reissued_above_the_watermark_of_a_replica_whose_clock_is_ahead(bool isTag)
    {
        // Only the replica, whose clock is ahead, got the clear: the others were unreachable.
        string replica = _cluster.Replica;
        await using var cluster = new ReplicaCluster(
            ahead: name => name == replica ? TimeSpan.FromMinutes(5) : TimeSpan.Zero);
        await SetTaggedAsync(cluster);   // the members are connected
        PeerItem item = isTag ? new PeerItem("tag") : default;
        var header = new PeerHeader(cluster[replica].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        await cluster[replica].Handler.HandleAsync(
            new PeerRequest(isTag ? PeerOperation.RemoveTag : PeerOperation.Clear, "default", header, [item]),
            Cancellation);

        await SetTaggedAsync(cluster);

        PeerResult stored = await cluster.StoredAtAsync(cluster.Owner);
        (await cluster.TextAtAsync(replica)).ShouldBe("nut");
        (await cluster.StoredAtAsync(replica)).Version.ShouldBe(stored.Version);
    }

    private static Task SetTaggedAsync(ReplicaCluster cluster) => cluster.On(cluster.Owner).SetAsync(
        cluster.Key, new CacheValue("nut"u8.ToArray()) { Tags = ["tag"] }, Cancellation).AsTask();

    private static Task ClearAsync(ReplicaCluster cluster, bool isTag) => isTag
        ? cluster.On(cluster.Other).RemoveByTagAsync("tag", Cancellation).AsTask()
        : cluster.On(cluster.Other).ClearAsync(Cancellation).AsTask();
}
