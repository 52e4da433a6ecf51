using System.Runtime.InteropServices;

namespace Pinyon.Store.Budget;

/// <summary>
/// The mutable counters of one shard, which are summed to produce <see cref="StoreStatistics"/>. Guarded by the shard's
/// lock.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct ShardCounters
{
    public long Entries;
    public long ExpiringEntries;
    public long Bytes;
    public long Hits;
    public long Misses;
    public long Writes;
    public long Replaced;
    public long Removed;
    public long Expired;
    public long Evicted;
    public long Rejected;
    public long Tombstones;
    public long TombstonesDroppedEarly;
    public long HeldBytes;
    public long UnevictableBytes;
    public long MadeYoung;
    public long NotMadeYoung;

    public void Add(in ShardCounters other)
    {
        Entries += other.Entries;
        ExpiringEntries += other.ExpiringEntries;
        Bytes += other.Bytes;
        Hits += other.Hits;
        Misses += other.Misses;
        Writes += other.Writes;
        Replaced += other.Replaced;
        Removed += other.Removed;
        Expired += other.Expired;
        Evicted += other.Evicted;
        Rejected += other.Rejected;
        Tombstones += other.Tombstones;
        TombstonesDroppedEarly += other.TombstonesDroppedEarly;
        HeldBytes += other.HeldBytes;
        UnevictableBytes += other.UnevictableBytes;
        MadeYoung += other.MadeYoung;
        NotMadeYoung += other.NotMadeYoung;
    }

    public readonly StoreStatistics ToStatistics() => new()
    {
        Entries = Entries,
        ExpiringEntries = ExpiringEntries,
        Bytes = Bytes,
        Hits = Hits,
        Misses = Misses,
        Writes = Writes,
        Replaced = Replaced,
        Removed = Removed,
        Expired = Expired,
        Evicted = Evicted,
        Rejected = Rejected,
        Tombstones = Tombstones,
        TombstonesDroppedEarly = TombstonesDroppedEarly,
        HeldBytes = HeldBytes,
        UnevictableBytes = UnevictableBytes,
        MadeYoung = MadeYoung,
        NotMadeYoung = NotMadeYoung,
    };
}
