using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.NearCaching;

/// <summary>
/// The scope of a write in progress. Until the scope is disposed, no member is allowed to put the written keys in its
/// near cache.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly struct NearCacheWriteScope : IDisposable
{
    private readonly TrackingTable? _table;
    private readonly PeerItem[]? _items;

    private NearCacheWriteScope(TrackingTable table, PeerItem[]? items, ulong holders)
    {
        _table = table;
        _items = items;
        Holders = holders;
    }

    /// <summary>A bit mask of the lease holders that must be invalidated before the write is applied.</summary>
    public ulong Holders { get; }

    /// <summary>
    /// Starts a write scope for the keys of <paramref name="items"/>, and collects their lease holders.
    /// </summary>
    public static NearCacheWriteScope Begin(TrackingTable table, PeerItem[] items, long now)
    {
        ulong holders = 0;
        for (int i = 0; i < items.Length; i++) holders |= table.BeginWrite(items[i].Key.Hash, now);
        return new(table, items, holders);
    }

    /// <summary>Starts a write scope for all keys of the group, and collects all lease holders.</summary>
    public static NearCacheWriteScope BeginAll(TrackingTable table, long now) =>
        new(table, items: null, table.BeginWriteAll(now));

    /// <summary>
    /// Ends the scope after all lease holders were invalidated: unregisters those holders and allows grants again.
    /// </summary>
    public void Dispose() => End(Holders);

    /// <summary>
    /// Ends the scope of a write that was abandoned before all lease holders were invalidated. The holders stay
    /// registered.
    /// </summary>
    public void Abandon() => End(0);

    private void End(ulong invalidatedHolders)
    {
        if (_items is null)
        {
            _table?.EndWriteAll(invalidatedHolders);
            return;
        }

        for (int i = 0; i < _items.Length; i++) _table!.EndWrite(_items[i].Key.Hash, invalidatedHolders);
    }
}
