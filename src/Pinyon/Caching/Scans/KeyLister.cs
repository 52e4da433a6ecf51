using System.Security.Cryptography;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Scans;

/// <summary>
/// Lists a group's keys across the cluster with a cursor that is a number below 2^53, as Redis clients need. Any member
/// can continue from a cursor that another member returned. The guarantees are those of <see cref="ClusterScanner"/>.
/// </summary>
internal sealed class KeyLister(ClusterScanner scanner, ViewPublisher views)
{
    // The number is a ScanCursor in fewer bits: the ID of the pass, and the top bits of the position in the store. A
    // page ends between two bucket groups of the store's index, so the position's other bits are zero.

    private const int PositionBits = 53 - ScanPass.IdBits;
    private const int DroppedPositionBits = 64 - PositionBits;

    /// <summary>The number of entries from which <see cref="FindRandomAsync"/> chooses.</summary>
    private const int SampleSize = 32;

    /// <summary>The size of the keys above which a page does not continue with the next member, in bytes.</summary>
    private const int MaxPageBytes = 256 << 10;

    /// <summary>
    /// Returns the next page of keys and the cursor of the page after it. A short page continues with the next member,
    /// so that one call lists a small group completely.
    /// </summary>
    /// <param name="cursor">0 to start, or the cursor from the previous call. The last page has the cursor 0.</param>
    /// <param name="count">The approximate number of entries to examine on each member.</param>
    /// <param name="pattern">The pattern that returned keys must match.</param>
    /// <param name="type">The type that the entries must have, or null for any.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>The keys, the next cursor, and whether the scan has gone back, so that it repeats keys.</returns>
    /// <exception cref="CacheException">No member returned a page in time.</exception>
    public async Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next, bool RepeatsKeys)> ListAsync(
        ulong cursor, int count, KeyPattern pattern, EntryType? type, CancellationToken cancellationToken)
    {
        List<ReadOnlyMemory<byte>> keys = [];
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes) { Type = type };
        ScanCursor next = Decode(cursor);
        long bytes = 0;
        bool repeatsKeys = false;
        do
        {
            (PeerScanPage page, next, bool hasGoneBack) = await scanner.ScanAsync(next, scan, cancellationToken);
            keys.AddRange(page.Keys);
            bytes += page.Keys.Sum(static key => key.Length);
            repeatsKeys |= hasGoneBack;
        }
        while (next is { PassId: not 0, Position: 0 } && keys.Count < count && bytes < MaxPageBytes);

        return (keys, Encode(next), repeatsKeys);
    }

    /// <summary>Returns a key from a random position of a random member, or null if the group has no keys.</summary>
    /// <exception cref="CacheException">No member returned a page in time.</exception>
    public async Task<ReadOnlyMemory<byte>?> FindRandomAsync(CancellationToken cancellationToken)
    {
        (List<ReadOnlyMemory<byte>> keys, ulong next) = await FindPageAsync(cursor: 0, cancellationToken);
        if (next != 0)
        {
            // The first page does not contain all keys. Keep it only if no key follows the random position.
            ClusterView view = views.Current;
            SlotSet slots = scanner.FirstPass.Slots;
            if (slots.Count > 1) slots = view.Slots.SlotsAtRank(RandomNumberGenerator.GetInt32(view.Members.Length), 0);
            ulong position = (ulong)RandomNumberGenerator.GetInt32(1 << PositionBits) << DroppedPositionBits;
            ScanCursor start = scanner.CreateCursor(new ScanPass(slots), position);
            var later = await FindPageAsync(Encode(start), cancellationToken);
            if (later.Keys.Count > 0) keys = later.Keys;
        }

        if (keys.Count == 0) return null;
        return keys[RandomNumberGenerator.GetInt32(keys.Count)];
    }

    // Returns the first page from the cursor on that has a key. Pages are empty while a clear is being swept.
    private async Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next)> FindPageAsync(
        ulong cursor, CancellationToken cancellationToken)
    {
        for (int count = SampleSize; ; count = Math.Min(4 * count, LocalKeyScanner.MaxListedPerPage))
        {
            (List<ReadOnlyMemory<byte>> keys, cursor, _) =
                await ListAsync(cursor, count, pattern: default, type: null, cancellationToken);
            if (keys.Count > 0 || cursor == 0) return (keys, cursor);
        }
    }

    private static ulong Encode(ScanCursor cursor) =>
        ((ulong)cursor.PassId << PositionBits) | (cursor.Position >> DroppedPositionBits);

    private static ScanCursor Decode(ulong number) =>
        new((uint)(number >> PositionBits), number << DroppedPositionBits);
}
