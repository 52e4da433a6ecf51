using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// Checks whether an entry that exists only in this instance's L1 cache has been invalidated by a tag or a clear. Every
/// member receives the invalidation watermarks, so the check needs no request to another node.
/// </summary>
/// <param name="tags">The entry's tags, encoded as a <see cref="TagList"/>.</param>
/// <param name="floors">The invalidation watermarks of the cache group.</param>
/// <param name="checkedAt">The time at which the entry was created, in milliseconds on the node's clock.</param>
internal sealed class PrivateTags(byte[] tags, EntryFloors floors, long checkedAt)
{
    // A tag's watermark is discarded after the tombstone lifetime. The periodic sweep of the L1 cache checks each entry
    // far more often than that. An entry that was not checked in time is treated as invalidated.

    private long _raises = -1;
    private long _checkedAt = checkedAt;

    /// <summary>
    /// Returns true if neither the whole cache nor any of the entry's tags has been invalidated since
    /// <paramref name="entry"/> was stored.
    /// </summary>
    public bool AreIntact(LocalEntry entry, long now)
    {
        long raises = floors.Raises;
        long age = now - Volatile.Read(ref _checkedAt);
        if (raises == Volatile.Read(ref _raises) && age < EntryTimes.CopyLife) return true;
        if (age >= EntryTimes.TombstoneLife || floors.IsCleared(entry.Version, tags)) return false;
        if (entry.Version <= floors.Expired) entry.ExpiresAt = 0;
        Volatile.Write(ref _raises, raises);
        Volatile.Write(ref _checkedAt, now);
        return true;
    }
}
