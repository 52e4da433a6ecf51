using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>The tags of an entry that only this instance has. All members learn of a removed tag, so that ends it too.
/// </summary>
/// <param name="tags">Its <see cref="TagList"/>.</param>
/// <param name="floors">What was cleared.</param>
/// <param name="checkedAt">When the entry was made.</param>
internal sealed class PrivateTags(byte[] tags, EntryFloors floors, long checkedAt)
{
    // The floor of a tag is forgotten after a tombstone's life. The first level's sweep asks much more often; if it has
    // not, the entry ends.

    private long _raises = -1;
    private long _checkedAt = checkedAt;

    /// <summary>Whether neither a clear nor the removal of one of them came after the entry.</summary>
    public bool AreIntact(LocalEntry entry, long now)
    {
        (long raises, long age) = (floors.Raises, now - Volatile.Read(ref _checkedAt));
        if (raises == Volatile.Read(ref _raises) && age < EntryTimes.CopyLife) return true;
        if (age >= EntryTimes.TombstoneLife || floors.IsCleared(entry.Version, tags)) return false;
        if (entry.Version <= floors.Expired) entry.ExpiresAt = 0;
        Volatile.Write(ref _raises, raises);
        Volatile.Write(ref _checkedAt, now);
        return true;
    }
}
