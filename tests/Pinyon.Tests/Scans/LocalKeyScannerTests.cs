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
}
