using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.ReadLeases;

namespace Pinyon.NearCaching;

/// <summary>
/// The scope of a write in progress. Until the scope is disposed, no member is allowed to put the written keys in its
/// near cache.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly struct NearCacheWriteScope : IDisposable
{
    private readonly TrackingTable? _table;

    private NearCacheWriteScope(TrackingTable table, PeerItem[] items, ulong holders)
    {
        _table = table;
        Items = items;
        Holders = holders;
    }

    /// <summary>
    /// A bit mask of the members whose near-cache entries must be invalidated before the write is applied.
    /// </summary>
    public ulong Holders { get; }

    /// <summary>The written keys, or a single item with a <see cref="SlotInvalidation"/>.</summary>
    public PeerItem[] Items { get; }

    /// <summary>The only lease holders to invalidate, or null for all. Others may share their bits.</summary>
    public GrantedReadLease[]? Only { get; private init; }

    /// <summary>
    /// Prevents members from caching the keys of <paramref name="items"/> until the returned scope ends, and collects
    /// the members that have already cached them.
    /// </summary>
    public static NearCacheWriteScope Begin(TrackingTable table, PeerItem[] items, long now, bool isCharged = true)
    {
        ulong holders = 0;
        for (int i = 0; i < items.Length; i++) holders |= table.BeginWrite(items[i].Key.Hash, now, isCharged);
        return new(table, items, holders);
    }

    /// <summary>
    /// Prevents members from caching any key of the group until the returned scope ends, and collects the members
    /// that have already cached keys of the given slots.
    /// </summary>
    public static NearCacheWriteScope Begin(TrackingTable table, SlotSet slots, GrantedReadLease[]? only, long now)
    {
        ulong holders = table.BeginSlotWrite(slots, now, out SlotSet copiedSlots);
        return new(table, [new PeerItem { Detail = new SlotInvalidation(copiedSlots) }], holders) { Only = only };
    }

    /// <summary>
    /// Ends the write after all near-cache copies were invalidated: removes the record of those copies, and allows
    /// members to cache the keys again.
    /// </summary>
    public void Dispose() => End(Only is null ? Holders : 0);

    /// <summary>
    /// Ends a write that was abandoned before all near-cache copies were invalidated. The record of those copies is
    /// kept, so that the next write invalidates them.
    /// </summary>
    public void Abandon() => End(0);

    private void End(ulong invalidatedHolders)
    {
        if (_table is null) return;
        if (Items is [{ Detail: SlotInvalidation invalidation }])
        {
            _table.EndSlotWrite(invalidation.Slots, invalidatedHolders);
            return;
        }

        for (int i = 0; i < Items.Length; i++) _table.EndWrite(Items[i].Key.Hash, invalidatedHolders);
    }
}
