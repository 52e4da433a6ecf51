using System.Buffers;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.TestKit;
using Pinyon.Tests.NearCaching;
using Pinyon.Tests.Replication;
using Pinyon.Values;
using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests.Operations;

/// <summary>Tests the synchronous reads and writes of <see cref="LocalAccessor"/>, and their use by groups.</summary>
/// <remarks>The tests run alone, because another test's trace listener would make every request allocate.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class LocalAccessTests
{
    private static readonly CacheValue Nut = new("nut"u8.ToArray());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_pool_retains_a_limited_number_of_write_sequences_after_a_burst()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "a" });
        LocalGroup group = node.GetLocalGroup(PinyonNodeOptions.DefaultGroup);

        UseSequences().Intersect(UseSequences()).Count().ShouldBeInRange(1, 257);

        WriteSequence[] UseSequences()
        {
            WriteSequence[] all =
                [.. Enumerable.Range(0, 1_000).Select(_ => WriteSequence.Begin(null, group.Replicas, node.Views))];
            foreach (WriteSequence sequence in all) sequence.Dispose();
            return all;
        }
    }

    [Fact]
    public async Task A_local_read_reports_its_status_and_is_counted_only_if_completed()
    {
        await using var cluster = new NearCacheCluster();
        CacheGroup group = cluster.On('a');
        CacheKey key = cluster.Key;

        Read(group, key).ShouldBe((LocalReadStatus.Miss, ""));
        await group.SetAsync(key, Nut with { Tags = ["tag"], ContentType = "text/plain" }, Token);
        Read(group, key).ShouldBe((LocalReadStatus.Hit, "nut"));
        Read(group, key, maxLength: 2).ShouldBe((LocalReadStatus.NeedsRequest, ""));
        Read(cluster.On('b'), key).ShouldBe((LocalReadStatus.NeedsRequest, ""));
        await group.RemoveByTagAsync("tag", Token);
        Read(group, key).ShouldBe((LocalReadStatus.Miss, ""));
        await group.SetHashAsync(key);
        Read(group, key).ShouldBe((LocalReadStatus.WrongType, ""));

        (group.Statistics.Gets, group.Statistics.Hits, cluster.On('b').Statistics.Gets).ShouldBe((4, 2, 0));
    }

    [Fact]
    public async Task Local_reads_and_writes_and_near_cache_hits_allocate_nothing()
    {
        await using var cluster = new NearCacheCluster();
        await cluster.SetAsync('a', "nut");
        await cluster.NearCacheAsync('b');
        (CacheGroup owner, CacheGroup holder) = (cluster.On('a'), cluster.On('b'));
        CacheKey key = cluster.KeyOf("other");
        var output = new ArrayBufferWriter<byte>(1000);
        CancellationToken token = Token;
        bool isSynchronous = true;
        long allocated = 0;

        // The last round counts, because the first rounds create the store's shards and fill pools.
        for (int round = 0; round < 3; round++)
        {
            output.Clear();
            long before = Allocations.OnThisThread();
            isSynchronous &= owner.Api.Local.TrySet(key.StoreKey, "pine"u8, timeToLive: 1000, out _);
#pragma warning disable CA2012 // The calls must complete synchronously, so there is nothing to await.
            isSynchronous &= owner.CopyToAsync(key, output, token).IsCompletedSuccessfully;
            isSynchronous &= holder.CopyToAsync(cluster.Key, output, token).IsCompletedSuccessfully;
            isSynchronous &= owner.SetAsync(key, Nut, token).IsCompletedSuccessfully;
            isSynchronous &= owner.RemoveAsync(key, token).IsCompletedSuccessfully;
#pragma warning restore CA2012
            allocated = Allocations.OnThisThread() - before;
        }

        (isSynchronous, allocated, Encoding.ASCII.GetString(output.WrittenSpan)).ShouldBe((true, 0, "pinenut"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    [InlineData(200_000)]
    public void CopyToAsync_appends_exactly_the_value_through_any_node(int length) => Run(async cluster =>
    {
        byte[] bytes = CreateBytes(length);
        await cluster.GetGroups()[0].SetAsync("plain", new CacheValue(bytes));
        await cluster.GetGroups()[0].SetAsync("tagged", new CacheValue(bytes) { Tags = ["tag"] });

        foreach (CacheGroup group in cluster.GetGroups())
        {
            var output = new ArrayBufferWriter<byte>();
            (await group.CopyToAsync("plain", output)).ShouldBeTrue();
            (await group.CopyToAsync("missing", output)).ShouldBeFalse();
            (await group.CopyToAsync("tagged", output)).ShouldBeTrue();
            output.WrittenSpan.SequenceEqual([.. bytes, .. bytes]).ShouldBeTrue();
        }
    });

    [Fact]
    public async Task A_local_TrySet_refuses_a_near_cached_or_remotely_owned_key()
    {
        await using var cluster = new NearCacheCluster();
        await cluster.SetAsync('a', "old");
        await cluster.NearCacheAsync('b');

        TrySet(cluster.On('a'), cluster.Key, "new").ShouldBeFalse();
        TrySet(cluster.On('b'), cluster.Key, "new").ShouldBeFalse();

        (await cluster.GetAsync('a')).ShouldBe("old");
        await cluster.NearCacheAsync('c'); // The refused writes do not block grants.
        await cluster.SetAsync('a', "invalidates the copies");
        TrySet(cluster.On('a'), cluster.Key, "new").ShouldBeTrue();
        (await cluster.GetAsync('b')).ShouldBe("new");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_local_TrySet_succeeds_only_if_writes_do_not_wait_for_replicas(bool waitsForReplicas) => Run(
        options => (options.ReplicaCount, options.WaitForReplicas) = (1, waitsForReplicas),
        async cluster =>
        {
            TrySet(cluster.GetOwnerGroup("k"), "k", "nut").ShouldBe(!waitsForReplicas);
            TrySet(cluster.GetOwnerGroup("j"), "j", "overwrites the pooled key").ShouldBe(!waitsForReplicas);

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
            cluster.Kill(cluster.GetOwner("k", cluster.GetGroups()[0].Name));
            ((await cluster.GetGroups()[0].GetAsync("k"))?.Length).ShouldBe(waitsForReplicas ? null : 3);
        });

    [Fact]
    public async Task A_set_returns_its_reissued_version_when_a_replica_had_a_higher_one()
    {
        var options = new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 2 };
        await using var cluster = new ReplicaCluster(options);
        SetResult first = await cluster.On(cluster.Owner).TrySetAsync(cluster.Key, Nut, default, Token);
        await cluster.SendAsync(cluster.Other, first.Version + 1000, "from a fast clock");

        SetResult second = await cluster.On(cluster.Owner).TrySetAsync(cluster.Key, Nut, default, Token);

        second.Version.ShouldBeGreaterThan(first.Version + 1000);
        (await cluster.StoredAtAsync(cluster.Replica)).Version.ShouldBe(second.Version);
        (await cluster.StoredAtAsync(cluster.Other)).Version.ShouldBe(second.Version);
    }

    [Fact]
    public void A_local_TrySet_revokes_the_load_lease_and_wakes_the_waiters() => Run(
        options =>
        {
            options.UseHashTags = true;
            options.ReplicaCount = 0;
        },
        async cluster =>
        {
            CacheGroup group = cluster.GetOwnerGroup("{a}k");
            GetOrLeaseResult holder = await group.GetOrLeaseAsync("{a}k", TimeSpan.FromMinutes(1));
            Task<GetOrLeaseResult> waiter = group.GetOrLeaseAsync("{a}k", TimeSpan.FromMinutes(1)).AsTask();
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10));

            TrySet(group, "{a}k", "newer").ShouldBeTrue();

            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10));
            waiter.IsCompleted.ShouldBeTrue();
            var condition = WriteCondition.IfLeased(holder.Lease!.Value);
            (await group.TrySetAsync("{a}k", Nut, condition)).IsStored.ShouldBeFalse();
            Read(group, "{a}k").ShouldBe((LocalReadStatus.Hit, "newer"));
        });

    [Fact]
    public async Task A_loaded_value_that_reaches_another_member_than_the_owner_is_redirected()
    {
        await using var cluster = new NearCacheCluster();
        var item = new PeerItem(cluster.Key, Nut.Bytes) { Detail = new LoadLeaseWrite(Token: 7) };
        var request = new PeerRequest(PeerOperation.SetWithLoadLease, PinyonNodeOptions.DefaultGroup, default, [item]);

        PeerResult[] results = await cluster['b'].GetLocalGroup(request.Group).Executor.ExecuteAsync(request, Token);

        (results[0].Status, results[0].Owner?.Name).ShouldBe((PeerStatus.Moved, "a"));
    }

    [Fact]
    public async Task An_append_to_a_large_value_needs_a_worker_only_if_it_copies_the_value()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "alone", MemoryBytes = 128 << 20 });
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        int length = 3 << 20;
        await group.SetAsync("k", new CacheValue(new byte[length]), Token);

        Should.Throw<WorkInterruptedException>(() => Append(mayCopy: false));
        Append(mayCopy: true);
        Append(mayCopy: false);
        await using (await group.OpenReadAsync("k", cancellationToken: Token))
        {
            Should.Throw<WorkInterruptedException>(() => Append(mayCopy: false));
        }

        (await group.GetAsync("k", Token))!.Value.Bytes[(3 << 20)..].ToArray().ShouldBe("nutnut"u8.ToArray());

        void Append(bool mayCopy)
        {
            using ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.Update);
            context.Declare("k"u8);
            context.TryBegin().ShouldBeTrue();
            if (mayCopy) context.Meter.Seal();
            context.WriteRange("k"u8, length, "nut"u8);
            length += 3;
        }
    }

    [Fact]
    public void Each_change_is_reported_once_across_the_observers_of_all_nodes() => Run(
        options =>
        {
            options.ReplicaCount = 1;
            options.Loader = (key, _, _) => new(LoadResult.Found(key.Bytes));
        },
        async cluster =>
        {
            var observer = new RecordingObserver();
            foreach (CacheGroup each in cluster.GetGroups()) each.Api.Local.Observer = observer;
            CacheGroup group = cluster.GetRemoteGroup("k");

            await group.SetAsync("k", new CacheValue("1"u8.ToArray()));
            await group.TrySetAsync("k", Nut, WriteCondition.IfAbsent);
            await group.IncrementAsync("k");
            await group.RemoveAsync("k");
            await group.RemoveAsync("k");
            await group.GetAsync("k");
            await group.ExpireAsync("k", TimeSpan.FromSeconds(1));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

            observer.Changes.ShouldBe(
                ["Set k", "Incremented k", "Removed k", "Loaded k", "ExpirationChanged k", "Expired k"]);
        });

    [Fact]
    public async Task An_observer_is_notified_of_each_eviction()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "alone", MemoryBytes = 4 << 20 });
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        var observer = new RecordingObserver();
        group.Api.Local.Observer = observer;
        CacheKey[] keys = CreateKeys(1000);

        foreach (CacheKey key in keys) TrySet(group, key, new string('x', 10_000)).ShouldBeTrue();

        string[] missing = [.. keys.Where(key => Read(group, key).Value == "").Select(key => $"Evicted {key}")];
        missing.ShouldNotBeEmpty();
        observer.Changes.Where(change => change.StartsWith('E')).ShouldBe(missing, ignoreOrder: true);
    }

    [Fact]
    public async Task A_read_never_sees_an_intermediate_value_of_a_transaction()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "alone", MemoryBytes = 16 << 20 });
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        KeyLockTable locks = node.GetLocalGroup(group.Name).KeyLocks;
        CacheKey key = "k";
        TrySet(group, key, "final");

        var transactions = Task.Run(
            () =>
            {
                for (int i = 0; i < 20_000; i++)
                {
                    locks.Enter(KeyLockTable.MaskOf(key));
                    TrySet(group, key, "intermediate");
                    TrySet(group, key, "final");
                    locks.Exit(KeyLockTable.MaskOf(key));
                }
            },
            Token);
        HashSet<string> seen = [];
        do seen.Add(Read(group, key).Value);
        while (!transactions.IsCompleted);

        await transactions;
        seen.ShouldBe(["final"]);
    }

    private static (LocalReadStatus Status, string Value) Read(CacheGroup group, CacheKey key, int maxLength = 1 << 16)
    {
        var output = new ArrayBufferWriter<byte>();
        var buffer = new EntryBuffer(maxLength, output);
        var slotted = new KeySpan(key.StoreKey, group.Api.Local.GetSlot(key.Bytes.Span));
        LocalReadStatus status = group.Api.Local.Read(slotted, load: true, ref buffer, out _);
        if (status is LocalReadStatus.Hit) buffer.AdvanceWriter();
        return (status, Encoding.ASCII.GetString(output.WrittenSpan));
    }

    private static bool TrySet(CacheGroup group, CacheKey key, string value) =>
        group.Api.Local.TrySet(key.StoreKey, Encoding.ASCII.GetBytes(value), timeToLive: 0, out _);

    private sealed class RecordingObserver : IKeyObserver
    {
        public List<string> Changes { get; } = [];

        public void OnChanged(ReadOnlySpan<byte> key, KeyChange change) =>
            Changes.Add($"{change} {Encoding.ASCII.GetString(key)}");
    }
}
