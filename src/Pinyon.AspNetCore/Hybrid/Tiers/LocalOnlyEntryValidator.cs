using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Checks whether an entry that exists only in this instance's L1 cache has been invalidated, by a removal of one of
/// its tags or of a prefix of its key, or by a clear of the whole cache. Every member is told about these
/// invalidations, so the check needs no request to another node.
/// </summary>
/// <param name="key">The entry's key.</param>
/// <param name="tags">The entry's tags, encoded as a <see cref="TagList"/>.</param>
/// <param name="watermarks">
/// The versions up to which the cache group and each of its tags have been invalidated.
/// </param>
/// <param name="checkedAt">The time at which the entry was created, in milliseconds on the node's clock.</param>
internal sealed class LocalOnlyEntryValidator(
    ReadOnlyMemory<byte> key, byte[] tags, InvalidationWatermarks watermarks, long checkedAt)
{
    // The number of invalidations that had occurred at the last full check of the entry, and the time of that check.
    // The time is needed because the record of a tag's invalidation is discarded after ten minutes. An entry that went
    // unchecked for that long may have missed one, and counts as invalid. The periodic sweep of the L1 cache normally
    // prevents this.

    private long _lastWatermarkChanges = -1;
    private long _checkedAt = checkedAt;

    /// <summary>
    /// Returns true if no clear, and no removal by tag or prefix, has invalidated <paramref name="entry"/> since it
    /// was stored.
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

        if (sinceLastCheck >= ExpirationPolicy.TombstoneLifetime || watermarks.IsCleared(entry.Version, key.Span, tags))
        {
            return false;
        }

        if (entry.Version <= watermarks.Expired) entry.ExpiresAt = 0;
        Volatile.Write(ref _lastWatermarkChanges, watermarkChanges);
        Volatile.Write(ref _checkedAt, now);
        return true;
    }
}
