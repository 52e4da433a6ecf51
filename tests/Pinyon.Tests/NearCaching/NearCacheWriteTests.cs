using Pinyon.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// A write blocks grants, invalidates near caches or waits for their leases, and only then is applied and acknowledged,
/// whichever messages are in flight.
/// </summary>
public sealed class NearCacheWriteTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [InlineData('c')]
    public async Task A_set_invalidates_all_near_caches_before_it_is_applied_or_acknowledged(char writer)
    {
        await NearCacheEverywhereAsync();
        TaskCompletionSource invalidation = _cluster.HoldRequests(PeerOperation.Invalidate);

        Task set = _cluster.SetAsync(writer, "new");

        set.IsCompleted.ShouldBeFalse("acknowledged while near-cache entries may be read");
        (await _cluster.GetAsync('a')).ShouldBe("old", "applied while near-cache entries may be read");
        invalidation.SetResult();
        await set;
        await ShouldReadEverywhereAsync("new");
    }

    [Theory]
    [InlineData("remove")]
    [InlineData("set many")]
    [InlineData("remove at its owner")]
    [InlineData("remove by tag")]
    [InlineData("remove by prefix")]
    [InlineData("clear")]
    [InlineData("clear at its owner")]
    [InlineData("set if it has its version")]
    public async Task Every_kind_of_write_invalidates_all_near_caches(string write)
    {
        await NearCacheEverywhereAsync();
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        string? expected = null;
        switch (write)
        {
            case "remove":
                await _cluster.On('c').RemoveAsync(_cluster.Key, cancellation);
                break;
            case "remove at its owner":
                await _cluster.On('a').RemoveAsync(_cluster.Key, cancellation);
                break;
            case "clear at its owner":
                await _cluster.On('a').ClearAsync(cancellation);
                break;
            case "clear":
                await _cluster.On('c').ClearAsync(cancellation);
                break;
            case "remove by tag":
                await _cluster.On('c').RemoveByTagAsync("tag", cancellation);
                break;
            case "remove by prefix":
                await _cluster.On('c').RemoveByPrefixAsync(new CacheKey(_cluster.Key.Bytes[..1]), cancellation);
                break;
            case "set if it has its version":
                ulong version = (await _cluster.On('b').GetIfPresentAsync(_cluster.Key, cancellation))!.Value.Version;
                await _cluster.On('b').TrySetAsync(
                    _cluster.Key, new CacheValue("new"u8.ToArray()), WriteCondition.IfVersion(version), cancellation);
                expected = "new";
                break;
            default:
                var value = new CacheValue("new"u8.ToArray());
                await _cluster.On('c').SetManyAsync(
                    [new(_cluster.KeyOf("other"), value), new(_cluster.Key, value)], cancellation);
                expected = "new";
                break;
        }

        await ShouldReadEverywhereAsync(expected);
    }

    [Fact]
    public void A_missed_clear_invalidates_all_near_caches_before_the_owner_applies_it() => _cluster.Run(async () =>
    {
        await NearCacheEverywhereAsync();
        TaskCompletionSource invalidation = _cluster.HoldRequests(PeerOperation.InvalidateSlots);
        ulong watermark = HybridClock.Add(_cluster['b'].Handler.Hello.Clock, TimeSpan.FromMilliseconds(1));

        _cluster['a'].Handler.OnWatermarksReceived(
            new GroupWatermarks(PinyonNodeOptions.DefaultGroup, watermark, 0, []));

        (await _cluster.GetAsync('a')).ShouldBe("old", "cleared while near-cache entries may be read");
        invalidation.SetResult();
        await _cluster.PassAsync(10);
        await ShouldReadEverywhereAsync(null);
    });

    [Fact]
    public async Task A_set_blocks_new_grants_while_it_notifies_lease_holders()
    {
        await NearCacheEverywhereAsync();
        TaskCompletionSource invalidated = _cluster.HoldReplies(PeerOperation.Invalidate);

        Task set = _cluster.SetAsync('a', "new");
        (await _cluster.GetAsync('b')).ShouldBe("old", "its near-cache entry was invalidated, so it calls the owner");
        bool wasNearCached = await _cluster.ServesFromNearCacheAsync('b');
        invalidated.SetResult();
        await set;

        wasNearCached.ShouldBeFalse();
        await ShouldReadEverywhereAsync("new");
    }

    [Fact]
    public async Task A_set_in_the_middle_of_a_get_leaves_no_stale_near_cache_entry()
    {
        // Interrupt the get at each of the owner's clock reads in turn. Those are before and after the owner records
        // the lease holder, and before and after it reads the store.
        int interrupted = 0;
        for (int clockRead = 1; clockRead <= 12; clockRead++)
        {
            CacheKey key = _cluster.KeyOf($"key{clockRead}");
            await _cluster.SetAsync('a', "old", key: key);
            Task set = Task.CompletedTask;
            int readsLeft = clockRead;
            _cluster.OnOwnerClockRead = () =>
            {
                if (--readsLeft == 0)
                {
                    interrupted++;
                    set = _cluster.SetAsync('a', "new", key: key);
                }
            };

            await _cluster.GetAsync('b', key);
            _cluster.OnOwnerClockRead = null;
            await (readsLeft > 0 ? _cluster.SetAsync('a', "new", key: key) : set);

            (await _cluster.GetAsync('b', key)).ShouldBe("new", $"written at clock read {clockRead}");
        }

        interrupted.ShouldBeGreaterThan(3);
    }

    [Theory]
    [InlineData('a', 0)]
    [InlineData('a', 4)] // enough reads that the next one is granted near caching, whatever the write costs
    [InlineData('c', 4)]
    public async Task A_get_in_the_middle_of_a_set_leaves_no_stale_near_cache_entry(char writer, int reads)
    {
        int interrupted = 0;
        for (int clockRead = 1; clockRead <= 12; clockRead++)
        {
            CacheKey key = _cluster.KeyOf($"key{clockRead}");
            await _cluster.SetAsync('a', "old", key: key);
            for (int i = 0; i < reads; i++)
            {
                await _cluster['a'].Handler.HandleAsync(GetOf(key), TestContext.Current.CancellationToken);
            }

            Task get = Task.CompletedTask;
            int readsLeft = clockRead;
            _cluster.OnOwnerClockRead = () =>
            {
                if (--readsLeft == 0)
                {
                    interrupted++;

                    // The key's lock is reentrant, so only another thread has to wait for the write.
                    var reading = new Task<Task>(() => _cluster.GetAsync('b', key));
                    var thread = new Thread(reading.RunSynchronously);
                    get = reading.Unwrap();
                    thread.Start();
                    SpinWait.SpinUntil(() => thread.ThreadState is ThreadState.Stopped or ThreadState.WaitSleepJoin);
                }
            };

            await _cluster.SetAsync(writer, "new", key: key);
            _cluster.OnOwnerClockRead = null;
            await get;

            (await _cluster.GetAsync('b', key)).ShouldBe("new", $"read at clock read {clockRead}");
        }

        interrupted.ShouldBeGreaterThan(1);
    }

    [Fact]
    public async Task A_reply_overtaken_by_an_invalidation_is_not_near_cached()
    {
        await _cluster.SetAsync('a', "old");
        TaskCompletionSource answer = _cluster.HoldReplies(PeerOperation.Get);
        Task<string?> get = _cluster.GetAsync('b');

        await _cluster.SetAsync('a', "new");
        _cluster.Calls('b', PeerOperation.Invalidate).ShouldBe(1, "the grant in flight counts as a lease holder");
        answer.SetResult();

        (await get).ShouldBe("old", "it began before the write");
        (await _cluster.GetAsync('b')).ShouldBe("new");
    }

    [Fact]
    public async Task A_get_does_not_share_the_reply_of_an_earlier_get_in_flight()
    {
        // The first get has already read the value, which is overwritten before the second get starts.
        await _cluster.SetAsync('a', "old");
        TaskCompletionSource answer = _cluster.HoldReplies(PeerOperation.Get);
        Task<string?> first = _cluster.GetAsync('b');
        await _cluster.SetAsync('a', "new");

        Task<string?> second = _cluster.GetAsync('b');
        answer.SetResult();

        (await first).ShouldBe("old");
        (await second).ShouldBe("new");
    }

    [Fact]
    public void A_set_waits_until_the_lease_of_an_unresponsive_holder_expires() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "old");
        await _cluster.NearCacheAsync('b');
        _cluster.Set('b', InProcessLinkState.Silent);

        Task set = _cluster.SetAsync('a', "new");
        int answeredOld = 0;
        int waited = 0;
        while (!set.IsCompleted)
        {
            answeredOld = _cluster.IsNearCached('b') ? waited : answeredOld;
            await _cluster.PassAsync(milliseconds: 1);
            waited++;
        }

        answeredOld.ShouldBeInRange(900, waited - 1, "its near-cache entry expires before the write is applied");
        waited.ShouldBeInRange(1000, 1400, "a lease, and a third for the answer");
        _cluster['a'].Statistics.LeaseWaits.ShouldBe(1);
        _cluster.Set('b', InProcessLinkState.Up);
        (await _cluster.GetAsync('b')).ShouldBe("new");
    });

    [Fact]
    public void An_unresponsive_lease_holder_delays_no_further_set_for_ten_seconds() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "old");
        await _cluster.NearCacheAsync('b');
        _cluster.Set('b', InProcessLinkState.Refused);
        Task set = _cluster.SetAsync('a', "new");
        set.IsCompleted.ShouldBeFalse();
        await _cluster.PassAsync(1010);
        await set;
        _cluster.Set('b', InProcessLinkState.Up);

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse();
        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse("barred");
        _cluster.Set('b', InProcessLinkState.Refused);
        DateTimeOffset before = _cluster.Time.GetUtcNow();
        await _cluster.SetAsync('a', "newer");
        _cluster.Time.GetUtcNow().ShouldBe(before);
        _cluster.Set('b', InProcessLinkState.Up);
        await _cluster.PassAsync(10_000);

        for (int i = 0; i < 4; i++)
        {
            (await _cluster.GetAsync('b')).ShouldBe("newer", "reads buy back what the writes cost");
        }

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue("no longer barred");
    });

    [Fact]
    public async Task A_set_that_waits_past_its_deadline_fails_and_is_not_applied()
    {
        await _cluster.SetAsync('a', "old");
        await _cluster.NearCacheAsync('b');
        _cluster.Set('b', InProcessLinkState.Refused);
        ulong soon = HybridClock.Add(new HybridClock(_cluster.Time).Now, TimeSpan.FromMilliseconds(500));
        var header = new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: soon);
        PeerItem item = new(_cluster.Key, "late"u8.ToArray());
        ValueTask<PeerReply> set = _cluster['a'].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Set, PinyonNodeOptions.DefaultGroup, header, [item]),
            TestContext.Current.CancellationToken);

        _cluster.Advance(1010);

        (await set).Results[0].Status.ShouldBe(PeerStatus.DeadlineExceeded);
        (await _cluster.GetAsync('a')).ShouldBe("old");
    }

    [Fact]
    public async Task A_key_that_is_written_more_often_than_read_is_not_near_cached()
    {
        await NearCacheEverywhereAsync();
        for (int i = 0; i < 50; i++)
        {
            await _cluster.SetAsync('a', $"value {i}");
            await _cluster.SetAsync('a', $"value {i} again");
            (await _cluster.GetAsync('b')).ShouldBe($"value {i} again");
        }

        _cluster.Calls('b', PeerOperation.Invalidate).ShouldBeLessThanOrEqualTo(3);
    }

    [Fact]
    public void A_set_queued_behind_a_hanging_invalidation_waits_no_longer_than_usual() => _cluster.Run(async () =>
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 2).Select(i => _cluster.KeyOf($"behind{i}"))];
        foreach (CacheKey key in keys)
        {
            await _cluster.SetAsync('a', "old", key: key);
            await _cluster.NearCacheAsync('b', key);
        }

        var time = new MonotonicTime(_cluster.Time);
        _cluster.HoldRequests(PeerOperation.Invalidate);
        Task first = _cluster.SetAsync('a', "new", key: keys[0]);
        await _cluster.PassAsync(200);
        long began = time.Now;
        await _cluster.SetAsync('a', "new", key: keys[1]);

        (time.Now - began).ShouldBeLessThanOrEqualTo(1340);
        await first;
    });

    [Fact]
    public void The_invalidation_timeout_of_a_queued_set_starts_when_the_set_arrives() => _cluster.Run(async () =>
    {
        // The first key is invalidated at the lease holder just in time. The lease holder then renews its lease and
        // never replies for the second key.
        CacheKey[] keys = [.. Enumerable.Range(0, 2).Select(i => _cluster.KeyOf($"behind{i}"))];
        foreach (CacheKey key in keys)
        {
            await _cluster.SetAsync('a', "old", key: key);
            await _cluster.NearCacheAsync('b', key);
        }

        int calls = 0;
        _cluster.Transport.BeforeDelivery = (_, request) => request.Operation is not PeerOperation.Invalidate
            ? ValueTask.CompletedTask
            : new ValueTask(++calls == 1 ? _cluster.PassAsync(320) : new TaskCompletionSource().Task);
        var time = new MonotonicTime(_cluster.Time);
        Task first = _cluster.SetAsync('a', "new", key: keys[0]);
        await _cluster.PassAsync(10);
        await _cluster.SetAsync('a', "new", key: keys[1]);

        time.Now.ShouldBeLessThanOrEqualTo(1340);
        calls.ShouldBe(2);
        await first;
    });

    private PeerRequest GetOf(CacheKey key) => new(
        PeerOperation.Get,
        PinyonNodeOptions.DefaultGroup,
        new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: 0)
        {
            Sender = "b",
            UsesNearCache = true,
            RequestsLease = true,
        },
        [new PeerItem(key)]);

    private async Task NearCacheEverywhereAsync()
    {
        var value = new CacheValue("old"u8.ToArray()) { Tags = ["tag"] };
        await _cluster.On('a').SetAsync(_cluster.Key, value, TestContext.Current.CancellationToken);
        await _cluster.NearCacheAsync('b');
        await _cluster.NearCacheAsync('c');
    }

    private async Task ShouldReadEverywhereAsync(string? value)
    {
        foreach (char node in "abc")
        {
            (await _cluster.GetAsync(node)).ShouldBe(value, $"through {node}");
        }
    }
}
