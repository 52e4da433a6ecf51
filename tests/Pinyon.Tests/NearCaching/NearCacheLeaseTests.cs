using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Cluster;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests the read lease of each pair of members, and how long its near-cache entries are valid.</summary>
public sealed class NearCacheLeaseTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_near_cache_hit_returns_the_same_entry_without_calling_the_owner()
    {
        var value = new CacheValue("v"u8.ToArray(), flags: 7, timeToLive: TimeSpan.FromSeconds(60));
        await _cluster.On('a').SetAsync(_cluster.Key, value, Cancellation);
        await _cluster.NearCacheAsync('b');
        _cluster.Advance(500);

        CacheEntry copy = (await _cluster.On('b').GetIfPresentAsync(_cluster.Key, Cancellation)).ShouldNotBeNull();
        CacheEntry entry = (await _cluster.On('a').GetIfPresentAsync(_cluster.Key, Cancellation)).ShouldNotBeNull();

        _cluster.Calls('a', PeerOperation.Get).ShouldBe(1);
        (copy.Flags, copy.Version, copy.TimeToLive).ShouldBe((entry.Flags, entry.Version, entry.TimeToLive));
        copy.Bytes.ToArray().ShouldBe(entry.Bytes.ToArray());
    }

    [Fact]
    public async Task A_batch_requests_only_the_keys_that_are_not_near_cached()
    {
        CacheKey other = _cluster.KeyOf("other");
        await _cluster.SetAsync('a', "one");
        await _cluster.SetAsync('a', "two", key: other);
        await _cluster.NearCacheAsync('b');

        for (int i = 0; i < 3; i++)
        {
            IReadOnlyList<BatchGetResult> found =
                await _cluster.On('b').GetManyAsync([_cluster.Key, other], Cancellation);
            found.ShouldAllBe(result => result.Entry != null);
        }

        int calls = _cluster.Calls('a', PeerOperation.Get) + _cluster.Calls('a', PeerOperation.Load);
        calls.ShouldBe(2, "one for each key");
    }

    [Fact]
    public async Task One_lease_for_all_entries_is_renewed_every_600_milliseconds_while_in_use()
    {
        CacheKey other = _cluster.KeyOf("other");
        await _cluster.SetAsync('a', "one");
        await _cluster.SetAsync('a', "two", key: other);
        await _cluster.NearCacheAsync('b');
        await _cluster.NearCacheAsync('b', other);

        for (int i = 0; i < 90; i++)
        {
            _cluster.Advance(100);
            (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue($"after {i} tenths of a second");
        }

        (await _cluster.ServesFromNearCacheAsync('b', other)).ShouldBeTrue("the same lease");
        _cluster.Calls('a', PeerOperation.RenewReadLease).ShouldBeInRange(15, 17, "the other two may each ping once");
        _cluster['b'].Statistics.LeasesLost.ShouldBe(0);
    }

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    public void A_lease_that_ends_because_a_node_leaves_is_not_counted_as_lost(char leaving) => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');

        await _cluster[leaving].LeaveAsync();
        await _cluster.PassAsync(400);
        _cluster.Set('a', InProcessLinkState.Refused);
        await _cluster.PassAsync(2000);

        _cluster['b'].Statistics.LeasesLost.ShouldBe(0);
    });

    [Theory]
    [InlineData(100)]
    [InlineData(400)] // The confirmation comes too late, so the owner waits for the lease to expire.
    public void A_slow_holder_serves_no_old_copy_after_a_write_at_the_next_owner(int delay) => _cluster.Run(async () =>
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 20).Select(i => _cluster.KeyOf($"key{i}"))];
        foreach (CacheKey each in keys)
        {
            await _cluster.SetAsync('a', "old", key: each);
            await _cluster.NearCacheAsync('b', each);
        }

        _cluster.Transport.Delays[_cluster['b'].Self.Address] = TimeSpan.FromMilliseconds(delay);
        Task leave = _cluster['a'].LeaveAsync();
        while (!keys.Any(IsServedByC)) await _cluster.PassAsync(1);
        CacheKey key = keys.First(IsServedByC);
        await _cluster.SetAsync('c', "new", key: key);

        (await _cluster.GetAsync('b', key)).ShouldBe("new");
        await leave;

        bool IsServedByC(CacheKey candidate) => _cluster['c'].View.ServedSlots.Contains(candidate.Slot);
    });

    [Fact]
    public void A_lease_that_expires_while_in_use_is_counted_as_lost() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');
        _cluster.Set('a', InProcessLinkState.Refused);
        _cluster.Advance(1100);
        _cluster.Set('a', InProcessLinkState.Up);
        (await _cluster['b'].View.FindLink("a")!.AnswersNowAsync()).ShouldBeTrue();
        await _cluster.PassAsync(1); // b may have taken the slot over, and hands it back

        _cluster['b'].Statistics.LeasesLost.ShouldBe(1);
        _cluster.Advance(1000);
        await _cluster.NearCacheAsync('b');
    });

    [Fact]
    public async Task A_lease_with_a_slow_reply_counts_from_when_the_request_was_sent()
    {
        await _cluster.SetAsync('a', "one");
        TaskCompletionSource answer = _cluster.HoldReplies(PeerOperation.Get);
        Task<string?> get = _cluster.GetAsync('b');
        _cluster.Advance(950);
        answer.SetResult();
        await get;

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue();
        _cluster.Set('a', InProcessLinkState.Refused);
        _cluster.Advance(45);
        _cluster.Set('a', InProcessLinkState.Up);

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse("a second after sending");
    }

    // Without a context of its own, the test would race the thread pool, on which a renewal handles a late reply.
    [Fact]
    public void A_slow_renewal_counts_from_when_the_request_was_sent() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');
        TaskCompletionSource answer = _cluster.HoldReplies(PeerOperation.RenewReadLease);
        await _cluster.PassAsync(900);
        _cluster.Calls('a', PeerOperation.RenewReadLease).ShouldBe(1);
        answer.SetResult();
        _cluster.Set('a', InProcessLinkState.Silent);

        await _cluster.PassAsync(680);
        _cluster.IsNearCached('b').ShouldBeTrue("renewed");
        await _cluster.PassAsync(20);
        _cluster.IsNearCached('b').ShouldBeFalse("a second after sending");
    });

    [Fact]
    public void The_owner_counts_a_lease_from_when_it_replies()
    {
        ReadLeaseGrantor granted = _cluster['a'].Views.ReadLeases;
        var header = new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, 0)
        {
            Sender = "b",
            UsesNearCache = true,
            RequestsLease = true,
        };
        var request = new PeerRequest(
            PeerOperation.Get, PinyonNodeOptions.DefaultGroup, header, [new PeerItem(_cluster.Key)]);

        GrantedReadLease? lease = _cluster['a'].View.FindReadLease(request.Header);
        ulong number = granted.BeginRequest(lease, request);
        _cluster.Advance(600);
        ReadLeaseGrant answered = granted.EndRequest(lease, request, number);
        _cluster.Advance(600);
        granted.BeginRequest(lease, request);

        granted.EndRequest(lease, request, number).ShouldBe(answered, "it lasts, and goes on");
    }

    [Fact]
    public async Task A_near_cache_entry_expires_with_the_original_entry()
    {
        await _cluster.SetAsync('a', "one", TimeSpan.FromMilliseconds(400));
        _cluster.Advance(150);
        await _cluster.NearCacheAsync('b');

        _cluster.Advance(249);
        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue();
        _cluster.Advance(1);

        (await _cluster.GetAsync('b')).ShouldBeNull();
    }

    [Fact]
    public async Task Near_cache_reads_keep_an_entry_with_a_time_to_idle_alive_at_the_owner()
    {
        PeerItem item = new(_cluster.Key, "one"u8.ToArray()) { TimeToIdle = 3000 };
        await CallOwnerAsync(PeerOperation.Set, item, header => header with { NotAfter = ulong.MaxValue });

        for (int i = 0; i < 100; i++)
        {
            (await _cluster.GetAsync('b')).ShouldBe("one", $"after {i} fifths of a second");
            _cluster.Advance(200);
        }

        _cluster.Calls('a', PeerOperation.Get).ShouldBeInRange(15, 30);
    }

    [Fact]
    public async Task A_near_cache_entry_expires_when_the_refresh_is_due()
    {
        await using var cluster = new NearCacheCluster(new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            NearCacheMinReadsPerSecond = 0,
            Loader = (_, _, _) => ValueTask.FromResult(LoadResult.Found("one"u8.ToArray())),
            TimeToLive = TimeSpan.FromSeconds(100),
            RefreshAfter = TimeSpan.FromSeconds(3),
            JitterRatio = 0,
        });
        await cluster.On('a').GetAsync(cluster.Key, Cancellation);
        cluster.Advance(1000);
        var header = new PeerHeader(cluster['a'].RingChecksum, 0, IsRedirected: false, 0)
        {
            Sender = "b",
            UsesNearCache = true,
            RequestsLease = true,
        };
        PeerItem[] items = [new(cluster.Key)];

        PeerReply reply = await cluster['a'].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Get, PinyonNodeOptions.DefaultGroup, header, items), Cancellation);

        reply.Results[0].NearCacheMilliseconds.ShouldBe(2000);
    }

    [Fact]
    public async Task A_request_with_a_ring_mismatch_gets_a_lease_but_a_redirected_one_does_not()
    {
        await _cluster.SetAsync('a', "one");

        PeerReply refused = await CallOwnerAsync(
            PeerOperation.Get, new PeerItem(_cluster.Key), header => header with { IsRedirected = true });
        PeerReply granted = await CallOwnerAsync(
            PeerOperation.Get, new PeerItem(_cluster.Key), header => header with { RingChecksum = 1 });

        (refused.LeaseId, refused.LeaseMilliseconds, refused.Results[0].NearCacheMilliseconds).ShouldBe((0ul, 0, 0));
        refused.Results[0].Status.ShouldBe(PeerStatus.Found);
        granted.LeaseId.ShouldNotBe(0ul);
        (granted.LeaseMilliseconds, granted.Results[0].NearCacheMilliseconds).ShouldBe((1000, 10_000));
    }

    [Fact]
    public async Task A_member_without_a_lease_is_granted_no_near_cache_entry()
    {
        await _cluster.SetAsync('a', "one");

        PeerReply reply = await CallOwnerAsync(
            PeerOperation.Get, new PeerItem(_cluster.Key), header => header with { RequestsLease = false });

        (reply.LeaseId, reply.Results[0].NearCacheMilliseconds).ShouldBe((0ul, 0));
        _cluster.NearCacheStatisticsOf('a').Granted.ShouldBe(0);
    }

    [Fact]
    public async Task An_unknown_member_is_granted_no_lease_or_near_cache_entry()
    {
        await _cluster.SetAsync('a', "one");

        PeerReply reply = await CallOwnerAsync(
            PeerOperation.Get,
            new PeerItem(_cluster.Key),
            header => header with { Sender = "nobody", UsesNearCache = true });

        (reply.LeaseId, reply.Results[0].NearCacheMilliseconds).ShouldBe((0ul, 0));
    }

    [Fact]
    public async Task A_near_cache_entry_is_invalid_once_its_holder_sees_the_owner_restart()
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');
        CacheKey other = _cluster.KeyOf("other");

        _cluster.Advance(1);
        _cluster.Start('a');
        _cluster.Advance(400);
        await _cluster.GetAsync('b', other);

        (await _cluster.GetAsync('b'))
            .ShouldBeNull("the new owner tracks neither the near-cache entry nor its lease holder");
    }

    [Fact]
    public async Task An_owner_bypasses_the_near_cache_for_its_own_keys()
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.GetAsync('a');
        await _cluster.GetAsync('a');

        NearCacheStatistics nearCache = _cluster.NearCacheStatisticsOf('a');
        (nearCache.Entries, nearCache.Hits, nearCache.Granted).ShouldBe((0, 0, 0));
    }

    private async Task<PeerReply> CallOwnerAsync(
        PeerOperation operation, PeerItem item, Func<PeerHeader, PeerHeader> change)
    {
        var header = new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, 0)
        {
            Sender = "b",
            UsesNearCache = true,
            RequestsLease = true,
        };
        return await _cluster['a'].Handler.HandleAsync(
            new PeerRequest(operation, PinyonNodeOptions.DefaultGroup, change(header), [item]), Cancellation);
    }
}
