using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Replication;

/// <summary>Loaded entries reach the replicas too, and no caller waits for that.</summary>
public sealed class ReplicaLoadTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly ReplicaCluster _cluster;

    public ReplicaLoadTests() => _cluster = new ReplicaCluster(
        ReplicaCluster.Group.With(group =>
        {
            group.Loader = _loader.LoadAsync;
            group.BatchLoader = LoadManyAsync;
        }));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private ulong InAnHour => (ulong)_cluster.Time.GetUtcNow().AddHours(1).ToUnixTimeMilliseconds() << 16;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task The_replica_stores_a_loaded_entry_with_the_same_metadata_as_the_owner()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut") with
        {
            Flags = 7,
            TimeToLive = TimeSpan.FromSeconds(60),
            Tags = ["tag", "other"],
        });
        await GetAndSendAsync();

        PeerResult owner = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");
        (replica.Version, replica.Flags, replica.TimeToLive).ShouldBe((owner.Version, 7U, 60_000));
        await _cluster.On("a").RemoveByTagAsync("other", Cancellation);
        _cluster.StateAt(_cluster.Replica).ShouldBe(EntryState.Absent);
    }

    [Fact]
    public async Task A_load_does_not_wait_for_an_unresponsive_replica()
    {
        _cluster.Set(_cluster.Replica, InProcessLinkState.Silent);

        (await _cluster.GetAsync(_cluster.Owner)).ShouldBe("loaded");

        _cluster.Time.Elapsed.ShouldBe(TimeSpan.Zero);
    }

    [Fact]
    public async Task A_load_that_finds_nothing_replicates_a_negative_cache_entry()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.NotFound);
        await GetAndSendAsync();

        _cluster.StateAt(_cluster.Replica).ShouldBe(EntryState.NegativeHit);
        _cluster.Time.Advance(TimeSpan.FromSeconds(6));
        _cluster.StateAt(_cluster.Replica).ShouldBe(EntryState.Absent, "no longer known");
    }

    [Fact]
    public async Task An_uncacheable_load_removes_the_older_entry_from_the_replica()
    {
        await _cluster.SendAsync(_cluster.Replica, 7, "old");
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("once") with { IsCacheable = false });
        await GetAndSendAsync();

        _cluster.StateAt(_cluster.Replica).ShouldBe(EntryState.Absent);
        (await _cluster.SendAsync(_cluster.Replica, 8, "later")).Status.ShouldBe(PeerStatus.Stored, "no tombstone");
    }

    [Fact]
    public async Task A_load_does_not_replace_a_newer_entry_at_the_replica()
    {
        await _cluster.SendAsync(_cluster.Replica, InAnHour, "written");
        await GetAndSendAsync();

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("written");
        (await _cluster.TextAtAsync(_cluster.Owner)).ShouldBe("loaded");
    }

    [Fact]
    public async Task Keys_loaded_together_are_replicated_in_one_call()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 50).Select(i => new CacheKey($"{{pine}}-{i}"))];
        Task sent = WhenSentAsync();

        await _cluster.On(_cluster.Other).GetManyAsync(keys, Cancellation);
        await sent;

        _cluster.Sent(_cluster.Replica).ShouldBe(1);
        foreach (CacheKey key in keys)
        {
            (await _cluster.TextAtAsync(_cluster.Replica, key)).ShouldBe("loaded");
        }
    }

    [Fact]
    public async Task Long_keys_loaded_together_are_replicated_in_calls_of_limited_size()
    {
        string text = "{pine}" + new string('x', 60_000);
        CacheKey[] keys = [.. Enumerable.Range(0, 100).Select(i => new CacheKey($"{text}{i}"))];
        long longest = 0;
        int sent = 0;
        var all = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Transport.BeforeReply = (_, request) =>
        {
            if (request.Operation is not PeerOperation.Replicate) return ValueTask.CompletedTask;
            longest = Math.Max(longest, request.Items.Sum(item => (long)item.Key.Bytes.Length));
            sent += request.Items.Length;
            if (sent == keys.Length) all.TrySetResult();
            return ValueTask.CompletedTask;
        };

        await _cluster.On(_cluster.Owner).GetManyAsync(keys, Cancellation);
        await all.Task.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

        longest.ShouldBeLessThan((4 << 20) + CacheKey.MaxLength);
    }

    [Fact]
    public async Task A_replicated_write_wins_over_a_load_in_flight_at_the_replica()
    {
        // The replica loads as a fallback. The loaded value may be older than a concurrent write, although the
        // replica's clock, and therefore the load's version, is ahead.
        await using var cluster = new ReplicaCluster(
            ReplicaCluster.Group.With(group => group.Loader = _loader.LoadAsync),
            ahead: name => name == _cluster.Replica ? TimeSpan.FromSeconds(30) : default);
        _loader.Hold();
        Task<PeerReply> load = SendAsync(cluster.Replica, PeerOperation.Load, cluster);
        await _loader.WhenCalledAsync(Cancellation);

        await cluster.SetAsync(cluster.Owner, "written");
        _loader.Release(ScriptedLoader.Text("old"));
        await load;

        (await cluster.TextAtAsync(cluster.Replica)).ShouldBe("written");
    }

    [Fact]
    public async Task A_value_loaded_by_a_fallback_node_is_not_sent_to_the_owner()
    {
        await _cluster.SetAsync(_cluster.Owner, "written");
        await _cluster.SendAsync(_cluster.Replica, InAnHour, value: null); // the replica has lost its entry

        await SendAsync(_cluster.Replica, PeerOperation.Load);
        await _cluster.DisposeAsync(); // completes the work in flight

        _loader.Calls.Count.ShouldBe(1);
        _cluster.Sent(_cluster.Owner).ShouldBe(0);
    }

    [Theory]
    [InlineData(30, true, false)]
    [InlineData(61, false, true)]
    [InlineData(200, false, false)]
    public async Task The_replica_applies_the_same_refresh_and_StaleIfError_times_as_the_owner(
        int seconds, bool serves, bool graces)
    {
        await using var cluster = new ReplicaCluster(ReplicaCluster.Group.With(group =>
        {
            group.Loader = _loader.LoadAsync;
            group.TimeToLive = TimeSpan.FromSeconds(60);
            group.RefreshAfter = TimeSpan.FromSeconds(20);
            group.StaleIfError = TimeSpan.FromSeconds(60);
            group.JitterRatio = 0;
        }));
        await GetAndSendAsync(cluster);
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.Failed("down"));
        cluster.Time.Advance(TimeSpan.FromSeconds(seconds));

        PeerResult stored = await cluster.StoredAtAsync(cluster.Replica);
        PeerResult loaded = (await SendAsync(cluster.Replica, PeerOperation.Load, cluster)).Results[0];

        (stored.Status is PeerStatus.Found).ShouldBe(serves);
        (loaded.Status is PeerStatus.Found).ShouldBe(serves || graces);
        await _loader.WhenCalledAsync(Cancellation);
        await _loader.WhenCalledAsync(Cancellation); // reloaded, because the refresh is due or the entry has expired
    }

    private Task<PeerReply> SendAsync(string name, PeerOperation operation, ReplicaCluster? cluster = null)
    {
        cluster ??= _cluster;
        PeerRequest request = cluster.RequestOf(name, new PeerItem(cluster.Key));
        PeerHeader header = request.Header with { FallbackRank = 1, WaitMilliseconds = 10_000 };
        return cluster[name].Handler
            .HandleAsync(request with { Operation = operation, Header = header }, Cancellation)
            .AsTask();
    }

    private async Task GetAndSendAsync(ReplicaCluster? cluster = null)
    {
        cluster ??= _cluster;
        Task sent = WhenSentAsync(cluster);
        await cluster.GetAsync(cluster.Other);
        await sent;
    }

    /// <summary>Completes when a replica has applied an entry.</summary>
    private Task WhenSentAsync(ReplicaCluster? cluster = null)
    {
        var sent = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        (cluster ?? _cluster).Transport.BeforeReply = (_, request) =>
        {
            if (request.Operation is PeerOperation.Replicate)
            {
                sent.TrySetResult();
            }

            return ValueTask.CompletedTask;
        };
        return sent.Task.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);
    }

    private async ValueTask<IReadOnlyList<LoadResult>> LoadManyAsync(
        IReadOnlyList<CacheKey> keys, LoadContext context, CancellationToken cancellationToken)
    {
        var results = new LoadResult[keys.Count];
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = await _loader.LoadAsync(keys[i], context, cancellationToken);
        }

        return results;
    }
}
