using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.NearCaching.Leases;
using Pinyon.Store;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests which entries the near cache stores and how long they are valid.</summary>
public sealed class NearCacheTests : IDisposable
{
    private const ulong Ring = 1;

    private readonly NearCache _nearCache = new(
        new SharedBudget(128 << 10, 0, [1]).AddShare(1),
        fraction: 1,
        new RemovalFilter(new InvalidationWatermarks(bytes: 1 << 16), new(TimeProvider.System)));

    private readonly HeldLeaseTracker _leases = new(new ReadLeaseCounters());

    public void Dispose() => _nearCache.Dispose();

    [Fact]
    public void Entry_UnderItsLease_IsRead()
    {
        HeldLease lease = Lease(7);
        Store("k", "v", lease, expiresAt: 9000);

        ArraySink sink = default;
        _nearCache.Read(KeyOf("k"), lease, now: 5100, entryTime: 5100, int.MaxValue, ref sink, out LocalEntry copy)
            .ShouldBe(LocalReadStatus.Hit);

        Encoding.ASCII.GetString(sink.Value.Span).ShouldBe("v");
        (copy.Flags, copy.Version, copy.TimeToLive).ShouldBe((3u, 11ul, 3900));
        _nearCache.Statistics.ShouldBe(
            new NearCacheStatistics
            {
                Entries = 1,
                Bytes = _nearCache.Statistics.Bytes,
                Gets = 1,
                Hits = 1,
                Evicted = 0
            });
        lease.WasRecentlyUsed(5100).ShouldBeTrue();
    }

    [Fact]
    public void Entry_AfterItExpires_IsGone()
    {
        HeldLease lease = Lease(7);
        Store("k", "v", lease, endsAt: 5500);

        Reads("k", lease, now: 5499).ShouldBeTrue();
        Reads("k", lease, now: 5500).ShouldBeFalse();
    }

    [Fact]
    public void Entry_UnderALostLease_IsInvalid()
    {
        HeldLease first = Lease(7);
        Store("k", "v", first);

        HeldLease second = Lease(8);

        Reads("k", second).ShouldBeFalse();
        _nearCache.Statistics.Hits.ShouldBe(0);
    }

    [Fact]
    public void Invalidate_OneKey_RemovesOnlyItsEntry()
    {
        HeldLease lease = Lease(7);
        Store("k", "v", lease);
        Store("other", "v", lease);

        _nearCache.Invalidate(KeyOf("k"), now: 5100);

        Reads("k", lease).ShouldBeFalse();
        Reads("other", lease).ShouldBeTrue();
    }

    [Fact]
    public void Store_GetInFlightWhenItsKeyWasInvalidated_StoresNothing()
    {
        HeldLease lease = Lease(7);
        long asked = _nearCache.LastInvalidation;

        _nearCache.Invalidate(KeyOf("k"), now: 5100);
        Store("k", "old", lease, asked: asked);

        Reads("k", lease).ShouldBeFalse();
        Store("k", "new", lease, asked: _nearCache.LastInvalidation);
        Reads("k", lease).ShouldBeTrue();
    }

    [Fact]
    public void InvalidateAll_WithGetsInFlight_InvalidatesThemAndEveryEntry()
    {
        HeldLease lease = Lease(7);
        long asked = _nearCache.LastInvalidation;
        Store("k", "v", lease);

        _nearCache.InvalidateAll();
        Store("other", "v", lease, asked: asked);

        Reads("k", lease).ShouldBeFalse();
        Reads("other", lease).ShouldBeFalse();
        Store("k", "new", lease, asked: _nearCache.LastInvalidation);
        Reads("k", lease).ShouldBeTrue();
    }

    [Fact]
    public void Store_MoreThanFits_StaysWithinTheMemoryLimit()
    {
        HeldLease lease = Lease(7);
        for (int i = 0; i < 2000; i++)
        {
            Store($"key-{i}", new string('x', 500), lease);
        }

        _nearCache.Statistics.Bytes.ShouldBeLessThanOrEqualTo(128 << 10);
        _nearCache.Statistics.Entries.ShouldBeInRange(20, 250);
        (_nearCache.Statistics.Entries + _nearCache.Statistics.Evicted).ShouldBe(2000);
        Store("large", new string('x', 9 << 10), lease);
        Reads("large", lease).ShouldBeFalse("no entry may take more than a sixteenth of the near cache");
    }

    [Fact]
    public void TryRead_AllocatesTheValueAlone()
    {
        HeldLease lease = Lease(7);
        Store("k", new string('x', 1000), lease);
        Reads("k", lease);
        byte[] key = "k"u8.ToArray();

        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int i = 0; i < 100; i++)
        {
            ArraySink sink = default;
            _nearCache.Read(new EntryKey(key), lease, now: 5100, entryTime: 5100, int.MaxValue, ref sink, out _);
        }

        long allocated = (GC.GetAllocatedBytesForCurrentThread() - before) / 100;
        allocated.ShouldBeLessThanOrEqualTo(NearCacheHeader.Length + 1000 + 3 * IntPtr.Size);
    }

    [Fact]
    public void Invalidate_DuringConcurrentStores_LeavesNoEntryRequestedEarlier()
    {
        HeldLease lease = Lease(7);
        for (int round = 0; round < 300; round++)
        {
            long asked = _nearCache.LastInvalidation;
            Parallel.Invoke(
                () => Store("k", "old", lease, asked: asked),
                () => _nearCache.Invalidate(KeyOf("k"), now: 5100));

            Reads("k", lease).ShouldBeFalse($"round {round}");
        }
    }

    [Fact]
    public void InvalidateAll_OvertakenByALaterOne_ResurrectsNothing()
    {
        HeldLease lease = Lease(7);
        _nearCache.InvalidateAll();
        long first = _nearCache.LastInvalidation;
        Store("k", "v", lease, asked: first); // requested after the first invalidation was counted

        _nearCache.InvalidateAll();
        _nearCache.InvalidateUpTo(first); // the remaining step of the first invalidation

        Reads("k", lease).ShouldBeFalse();
    }

    private static EntryKey KeyOf(string key) => new(Encoding.ASCII.GetBytes(key));

    private HeldLease Lease(ulong number) =>
        _leases.ApplyGrant(Ring, new ReadLeaseGrant(number, 1000), sentAt: 5000, now: 5000)!;

    private void Store(
        string key, string value, HeldLease lease, long? asked = null, long endsAt = 15_000, long expiresAt = 0) =>
        _nearCache.Add(
            KeyOf(key),
            new PeerResult(PeerStatus.Found, Encoding.ASCII.GetBytes(value), 3, 11),
            new NearCacheHeader(lease.Id, asked ?? _nearCache.LastInvalidation, expiresAt, endsAt),
            endsAt,
            now: 5000);

    private bool Reads(string key, HeldLease lease, long now = 5200)
    {
        ArraySink sink = default;
        return _nearCache.Read(KeyOf(key), lease, now, entryTime: now, int.MaxValue, ref sink, out _)
            is LocalReadStatus.Hit;
    }
}
