using System.Security.Cryptography;
using System.Text;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Routing;

namespace Pinyon.Requests;

/// <summary>
/// Lists a group's keys across the cluster with a cursor that is a number below 2^53, as Redis clients need. Any member
/// can continue from a cursor that another member returned. The guarantees are those of <see cref="ClusterScanner"/>.
/// </summary>
internal sealed class KeyLister(ClusterScanner scanner, ViewPublisher views)
{
    // The number is a ScanCursor in fewer bits:
    //
    //   18  the member, as a hash of its name, which stays the same when other members join or leave
    //   10  the fallback node's position in the member list plus 1, or 0 if the member itself is scanned
    //   25  the top bits of the position in the store. A page ends between two bucket groups of the store's index, so
    //       the other bits are zero.
    //
    // The hash does not show where a member that has left stood in the list, so its cursor starts the scan again.

    private const int MemberBits = 18;
    private const int FallbackBits = 10;
    private const int PositionBits = 25;
    private const int DroppedPositionBits = 64 - PositionBits;
    private const int MaxMemberId = (1 << MemberBits) - 1;
    private const int MaxFallbackNumber = (1 << FallbackBits) - 1;

    /// <summary>The number of entries from which <see cref="FindRandomAsync"/> chooses.</summary>
    private const int SampleSize = 100;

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
    /// <exception cref="CacheException">A member is up, but did not reply.</exception>
    public async Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next)> ListAsync(
        ulong cursor, int count, KeyPattern pattern, EntryType? type, CancellationToken cancellationToken)
    {
        (List<ReadOnlyMemory<byte>> keys, ScanCursor next) =
            await ListAsync(Decode(cursor), count, pattern, type, cancellationToken);
        return (keys, Encode(next));
    }

    /// <summary>Returns a key from a random position of a random member, or null if the group has no keys.</summary>
    /// <exception cref="CacheException">A member is up, but did not reply.</exception>
    public async Task<ReadOnlyMemory<byte>?> FindRandomAsync(CancellationToken cancellationToken)
    {
        (List<ReadOnlyMemory<byte>> keys, ScanCursor next) = await FindPageAsync(default, cancellationToken);
        if (next != default)
        {
            // The first page does not contain all keys. Keep it only if no key follows the random position.
            ClusterView view = views.Current;
            Member member = view.Members[RandomNumberGenerator.GetInt32(view.Members.Length)];
            ulong position = (ulong)RandomNumberGenerator.GetInt32(1 << PositionBits) << DroppedPositionBits;
            var later = await FindPageAsync(new ScanCursor(member.Name, position), cancellationToken);
            if (later.Keys.Count > 0) keys = later.Keys;
        }

        if (keys.Count == 0) return null;
        return keys[RandomNumberGenerator.GetInt32(keys.Count)];
    }

    private async Task<(List<ReadOnlyMemory<byte>> Keys, ScanCursor Next)> ListAsync(
        ScanCursor cursor, int count, KeyPattern pattern, EntryType? type, CancellationToken cancellationToken)
    {
        List<ReadOnlyMemory<byte>> keys = [];
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes) { Type = type };
        long bytes = 0;
        do
        {
            (PeerScanPage page, cursor) = await scanner.ScanAsync(cursor, scan, cancellationToken);
            keys.AddRange(page.Keys);
            bytes += page.Keys.Sum(static key => key.Length);
        }
        while (cursor is { Member: not null, Position: 0 } && keys.Count < count && bytes < MaxPageBytes);

        return (keys, cursor);
    }

    // Returns the first page from the cursor on that has a key. Pages are empty while a clear is being swept.
    private async Task<(List<ReadOnlyMemory<byte>> Keys, ScanCursor Next)> FindPageAsync(
        ScanCursor cursor, CancellationToken cancellationToken)
    {
        for (int count = SampleSize; ; count = LocalKeyScanner.MaxListedPerPage)
        {
            (List<ReadOnlyMemory<byte>> keys, cursor) =
                await ListAsync(cursor, count, pattern: default, type: null, cancellationToken);
            if (keys.Count > 0 || cursor == default) return (keys, cursor);
        }
    }

    private ulong Encode(ScanCursor cursor)
    {
        ClusterView view = views.Current;
        int index = ClusterScanner.FindMemberIndex(view, cursor.Member);
        if (cursor.Member is null || index == view.Members.Length) return 0;

        ulong start = (ulong)GetMemberIds(view)[index] << (FallbackBits + PositionBits);
        if (view.Members[index].Name != cursor.Member) return start;

        int fallback = cursor.FallbackNode is { } name ? ClusterScanner.FindMemberIndex(view, name) + 1 : 0;
        return start
            | ((ulong)Math.Min(fallback, MaxFallbackNumber) << PositionBits)
            | (cursor.Position >> DroppedPositionBits);
    }

    private ScanCursor Decode(ulong number)
    {
        ClusterView view = views.Current;
        int index = GetMemberIds(view).IndexOf((long)(number >> (FallbackBits + PositionBits)));
        if (index < 0) return default;

        int fallback = (int)(number >> PositionBits) & MaxFallbackNumber;
        string member = view.Members[index].Name;
        return fallback > view.Members.Length
            ? new ScanCursor(member, 0)
            : new ScanCursor(member, number << DroppedPositionBits)
            {
                FallbackNode = fallback == 0 ? null : view.Members[fallback - 1].Name,
            };
    }

    // Returns a different number above 0 for each member. Of two names with the same hash, the later one moves on.
    private static List<long> GetMemberIds(ClusterView view)
    {
        List<long> ids = [];
        foreach (Member member in view.Members)
        {
            long id = (long)(MemberHash.Of(Encoding.UTF8.GetBytes(member.Name)) % MaxMemberId) + 1;
            while (ids.Contains(id)) id = (id % MaxMemberId) + 1;
            ids.Add(id);
        }

        return ids;
    }
}
