using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.ReadLeases;
using Pinyon.Store;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests which entries the near cache stores and how long they are valid.</summary>
[Collection(typeof(RunsAlone))]
public sealed class NearCacheTests : IDisposable
{

    private readonly NearCache _nearCache = new(
        new SharedBudget(128 << 10, 0, [1]).AddShare(1),
        fraction: 1,
        new RemovalFilter(new InvalidationWatermarks(bytes: 1 << 16), new(TimeProvider.System)))
    {
        OwnerChanges = new(),
        SlotInvalidations = new(),
    };

    private readonly HeldReadLeaseTracker _leases = new(new ReadLeaseCounters());

    public void Dispose() => _nearCache.Dispose();

    [Fact]
    public void An_entry_is_readable_under_its_lease()
    {
        HeldReadLease lease = Lease(7);
        Store("k", "v", lease, expiresAt: 9000);

        var buffer = new EntryBuffer(int.MaxValue);
        _nearCache.TryRead(new(KeyOf("k"), 0), lease, now: 5100, entryTime: 5100, ref buffer, out EntryHeader copy)
            .ShouldBeTrue();

        Encoding.ASCII.GetString(buffer.Value.Span).ShouldBe("v");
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
    public void An_expired_entry_is_not_readable()
    {
        HeldReadLease lease = Lease(7);
        Store("k", "v", lease, endsAt: 5500);

        Reads("k", lease, now: 5499).ShouldBeTrue();
        Reads("k", lease, now: 5500).ShouldBeFalse();
    }

    [Fact]
    public void An_entry_stored_under_a_lost_lease_is_not_readable()
    {
        HeldReadLease first = Lease(7);
        Store("k", "v", first);

        HeldReadLease second = Lease(8);

        Reads("k", second).ShouldBeFalse();
        _nearCache.Statistics.Hits.ShouldBe(0);
    }

    [Fact]
    public void Invalidating_a_key_removes_only_its_entry()
    {
        HeldReadLease lease = Lease(7);
        Store("k", "v", lease);
        Store("other", "v", lease);

        _nearCache.Invalidate(KeyOf("k"), now: 5100);

        Reads("k", lease).ShouldBeFalse();
        Reads("other", lease).ShouldBeTrue();
    }

    [Fact]
    public void A_value_requested_before_its_key_was_invalidated_is_not_stored()
    {
        HeldReadLease lease = Lease(7);
        long asked = _nearCache.LastInvalidation;

        _nearCache.Invalidate(KeyOf("k"), now: 5100);
        Store("k", "old", lease, asked: asked);

        Reads("k", lease).ShouldBeFalse();
        Store("k", "new", lease, asked: _nearCache.LastInvalidation);
        Reads("k", lease).ShouldBeTrue();
    }

    [Fact]
    public void InvalidateAll_invalidates_every_entry_and_every_read_in_flight()
    {
        HeldReadLease lease = Lease(7);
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
    public void The_near_cache_evicts_entries_to_stay_within_its_memory_limit()
    {
        HeldReadLease lease = Lease(7);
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
    public void A_read_allocates_only_the_value()
    {
        HeldReadLease lease = Lease(7);
        Store("k", new string('x', 1000), lease);
        Reads("k", lease);
        byte[] key = "k"u8.ToArray();

        long before = Allocations.OnThisThread();
        for (int i = 0; i < 100; i++)
        {
            var buffer = new EntryBuffer(int.MaxValue);
            _nearCache.TryRead(new(new EntryKey(key), slot: 0), lease, now: 5100, entryTime: 5100, ref buffer, out _);
        }

        long allocated = (Allocations.OnThisThread() - before) / 100;
        allocated.ShouldBeLessThanOrEqualTo(NearCacheHeader.Length + 1000 + 3 * IntPtr.Size);
    }

    [Fact]
    public void A_store_that_races_with_an_invalidation_leaves_no_stale_entry()
    {
        HeldReadLease lease = Lease(7);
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
    public void InvalidateAll_calls_that_finish_out_of_order_resurrect_no_entry()
    {
        HeldReadLease lease = Lease(7);
        _nearCache.InvalidateAll();
        long first = _nearCache.LastInvalidation;
        Store("k", "v", lease, asked: first); // requested after the first invalidation was counted

        _nearCache.InvalidateAll();
        _nearCache.InvalidateUpTo(first); // the remaining step of the first invalidation

        Reads("k", lease).ShouldBeFalse();
    }

    private static EntryKey KeyOf(string key) => new(Encoding.ASCII.GetBytes(key));

    private HeldReadLease Lease(ulong number) =>
        _leases.ApplyGrant(new ReadLeaseGrant(number, 1000), sentAt: 5000, now: 5000)!;

    private void Store(
        string key, string value, HeldReadLease lease, long? asked = null, long endsAt = 15_000, long expiresAt = 0) =>
        _nearCache.Add(
            KeyOf(key),
            new PeerResult(PeerStatus.Found, Encoding.ASCII.GetBytes(value), 3, 11),
            new NearCacheHeader(lease.Id, asked ?? _nearCache.LastInvalidation, expiresAt, endsAt),
            endsAt,
            now: 5000);

    private bool Reads(string key, HeldReadLease lease, long now = 5200)
    {
        var buffer = new EntryBuffer(int.MaxValue);
        return _nearCache.TryRead(new(KeyOf(key), slot: 0), lease, now, entryTime: now, ref buffer, out _);
    }
}
