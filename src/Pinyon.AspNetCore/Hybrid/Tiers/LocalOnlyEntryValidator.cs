using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Checks whether an entry that exists only in this instance's L1 cache has been invalidated by a tag or a clear. Every
/// member receives the invalidation watermarks, so the check needs no request to another node.
/// </summary>
/// <param name="tags">The entry's tags, encoded as a <see cref="TagList"/>.</param>
/// <param name="watermarks">The invalidation watermarks of the cache group.</param>
/// <param name="checkedAt">The time at which the entry was created, in milliseconds on the node's clock.</param>
internal sealed class LocalOnlyEntryValidator(byte[] tags, InvalidationWatermarks watermarks, long checkedAt)
{
    // A tag's watermark is discarded after the tombstone lifetime. The periodic sweep of the L1 cache checks each entry
    // far more often than that. An entry that was not checked in time is treated as invalidated.

    private long _lastWatermarkChanges = -1;
    private long _checkedAt = checkedAt;

    /// <summary>
    /// Returns true if neither the whole cache nor any of the entry's tags has been invalidated since
    /// <paramref name="entry"/> was stored.
    /// </summary>
    public bool IsValid(L1Entry entry, long now)
    {
        long watermarkChanges = watermarks.RaiseCount;
        long sinceLastCheck = now - Volatile.Read(ref _checkedAt);
        if (watermarkChanges == Volatile.Read(ref _lastWatermarkChanges)
            && sinceLastCheck < ExpirationPolicy.MaxNearCacheLifetime)
        {
            return true;
        }

        if (sinceLastCheck >= ExpirationPolicy.TombstoneLifetime || watermarks.IsCleared(entry.Version, tags))
        {
            return false;
        }

        if (entry.Version <= watermarks.Expired) entry.ExpiresAt = 0;
        Volatile.Write(ref _lastWatermarkChanges, watermarkChanges);
        Volatile.Write(ref _checkedAt, now);
        return true;
    }
}
