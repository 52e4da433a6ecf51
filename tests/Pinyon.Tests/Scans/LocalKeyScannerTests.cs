using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Scans;
using Pinyon.Store;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Scans;

/// <summary>Tests how many entries one step of a scan visits.</summary>
public sealed class LocalKeyScannerTests : IDisposable
{
    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 4 << 20 });

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Expired_entries_do_not_make_a_page_overshoot_by_a_full_batch()
    {
        const int Count = 2000;
        var time = new ManualTimeProvider();
        var monotonic = new MonotonicTime(time);
        for (int i = 0; i < 10_000; i++)
        {
            long expiresAt = i % 10 == 0 ? monotonic.Now + 1 : 0;
            _store.Write(
                new CacheKey($"key-{i}").StoreKey, [], new WriteOptions(1, ExpiresAt: expiresAt), monotonic.Now);
        }

        time.Advance(TimeSpan.FromSeconds(1));
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), monotonic);
        var scan = new LocalKeyScanner(_store, reader, new EntryWriter(_store, reader.KeyLocks), monotonic);

        PeerScanPage page = scan.ScanNextPage(new PeerScan(0, Count, CountOnly: true));

        page.Count.ShouldBeInRange(Count, Count + 95);
    }

    [Theory]
    [InlineData(EvictionPolicyKind.Lru)]
    [InlineData(EvictionPolicyKind.MidpointLru)]
    [InlineData(EvictionPolicyKind.WTinyLfu)]
    public void One_short_page_lists_the_few_keys_that_remain_after_many_removals(EvictionPolicyKind eviction)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 64 << 20, Eviction = eviction });
        var time = new MonotonicTime(new ManualTimeProvider());
        CacheKey[] keys = [.. Enumerable.Range(0, 10_000).Select(i => new CacheKey($"key-{i}"))];
        foreach (CacheKey key in keys) store.Write(key.StoreKey, [], new WriteOptions(1), time.Now);
        var removal = new WriteOptions(2, ExpiresAt: time.Now + 60_000);
        foreach (CacheKey key in keys[30..]) store.Remove(key.StoreKey, removal, time.Now);
        var reader = new EntryReader(store, new InvalidationWatermarks(bytes: 1 << 16), time);
        var scanner = new LocalKeyScanner(store, reader, new EntryWriter(store, reader.KeyLocks), time);
        CacheKey[] remaining = [.. keys[..30].OrderBy(key => key.Hash)];

        foreach (int skipped in (int[])[0, 17])
        {
            PeerScanPage page = scanner.ScanNextPage(new PeerScan(skipped == 0 ? 0 : remaining[skipped].Hash, 100));

            page.NextCursor.ShouldBe(0UL);
            page.Keys.Select(key => new CacheKey(key)).ShouldBe(remaining[skipped..], ignoreOrder: true);
        }
    }
}
