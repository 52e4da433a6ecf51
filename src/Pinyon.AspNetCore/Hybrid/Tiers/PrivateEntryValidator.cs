using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Checks whether an entry that exists only in this instance's L1 cache has been invalidated, by a removal of one of
/// its tags or of a prefix of its key, or by a clear of the whole cache. Every member is told about these
/// invalidations, so the check needs no request to another node.
/// </summary>
/// <param name="key">The entry's key.</param>
/// <param name="tags">The entry's tags, encoded as a <see cref="TagList"/>.</param>
/// <param name="l2">Knows the versions up to which the cache group and each of its tags have been invalidated.</param>
internal sealed class PrivateEntryValidator(ReadOnlyMemory<byte> key, byte[] tags, L2Cache l2)
{
    private long _checkedRaiseCount = -1;

    /// <summary>
    /// Returns true if no clear, and no removal by tag or prefix, has invalidated <paramref name="entry"/> since it
    /// was stored. A member that is cut off cannot know that.
    /// </summary>
    public bool IsValid(HybridEntry entry)
    {
        if (l2.IsCutOff) return false;
        InvalidationWatermarks watermarks = l2.Watermarks;
        if (watermarks.Prepared.Affects(tags)) return false;
        long raiseCount = watermarks.RaiseCount;
        if (raiseCount == Volatile.Read(ref _checkedRaiseCount)) return true;
        if (watermarks.IsCleared(entry.Version, key.Span, tags)) return false;
        if (watermarks.Forgotten.MayCoverLocalCopy(entry.Version, Volatile.Read(ref _checkedRaiseCount))) return false;

        if (entry.Version <= watermarks.Expired) entry.Expire();
        Volatile.Write(ref _checkedRaiseCount, raiseCount);
        return true;
    }
}
