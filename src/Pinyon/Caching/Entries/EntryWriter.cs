using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Writes entries to a group's store, adding the <see cref="EntryPrefix"/> where one is needed and rejecting values
/// that are too large.
/// </summary>
internal sealed class EntryWriter(EntryStore store, KeyLockTable locks)
{
    /// <summary>
    /// The upper limit on the size of a value, in bytes. The store can still reject a smaller value that does not fit.
    /// </summary>
    public int MaxValueBytes { get; init; } = StoreOptions.MaxValueBytesLimit;

    /// <summary>Replaces <see cref="MaxValueBytes"/> for a collection.</summary>
    public int MaxCollectionBytes { get; init; } = StoreOptions.MaxValueBytesLimit;

    /// <summary>
    /// Whether the store has ever received an entry that only a loader produces: a negative cache entry, a provisional
    /// entry, or an entry with a load section. The loader may have run on another member.
    /// </summary>
    public bool HasLoadedEntries { get; private set; }

    /// <summary>Records the removals that leave a tombstone, or is null.</summary>
    public RemovalVersionTable? Removals { get; init; }

    /// <summary>The stamps of the missing keys that callers watch. Writing a key removes its stamp.</summary>
    public MissingKeyStamps MissingKeys { get; init; } = new(capacity: 0);

    /// <summary>Reports the writes that create a key, or null if nobody listens.</summary>
    public CreationDetector? Creations { get; set; }

    /// <summary>Remembers the keys that are removed.</summary>
    public GroupAnalyzer? Analyzer { get; init; }

    /// <inheritdoc cref="LargeValues.LargeValueReader.UnpinForWrite"/>
    public Func<bool> TryUnpin { get; init; } = static () => false;

    /// <summary>Returns the upper limit on the size of a value of the given type, in bytes.</summary>
    public int GetMaxBytes(EntryType type) => type is EntryType.String ? MaxValueBytes : MaxCollectionBytes;

    /// <inheritdoc cref="EntryStore.IsEvictable"/>
    public bool IsEvictable(long expiresAt, long timeToIdle) => store.IsEvictable(expiresAt, timeToIdle);

    /// <inheritdoc cref="EntryStore.MayHaveEvicted"/>
    public bool MayHaveEvicted(in KeySpan key, ulong version) => store.MayHaveEvicted(key.StoreKey, version);

    /// <summary>Stores a value together with its prefix.</summary>
    /// <param name="key">The key to write.</param>
    /// <param name="prefix">The additional metadata. It is stored in front of the value unless it is empty.</param>
    /// <param name="value">The value. Ignored if <paramref name="received"/> is not null.</param>
    /// <param name="options">The version, flags, expiration and condition.</param>
    /// <param name="now">The current time, or that of the running atomic section.</param>
    /// <param name="received">An uncommitted entry that already contains the prefix and a large value, or null.</param>
    public WriteResult Write(
        in KeySpan key,
        in EntryPrefix prefix,
        ReadOnlySpan<byte> value,
        in WriteOptions options,
        long now,
        UncommittedEntry? received = null)
    {
        if (!prefix.IsNegative) MissingKeys.Remove(key.Hash);
        CreationDetector? creations = Creations;
        bool isNew = creations is not null && !prefix.IsNegative && creations.IsNew(key);

        WriteResult result;
        do
        {
            if (prefix.IsNeeded) result = WriteWithPrefix(key, prefix, value, options, now, received);
            else if (received is not null) result = store.Write(received, options, now);
            else if (value.Length > StoreOptions.MaxValueBytesLimit) result = new(WriteStatus.TooLarge, 0);
            else result = store.Write(key.StoreKey, value, options, now);
        }
        while (result.Status is WriteStatus.TooLarge or WriteStatus.OutOfMemory && received is null && TryUnpin());

        if (isNew && result.Status is WriteStatus.Stored) creations!.OnCreated(key);
        return result;
    }

    [SkipLocalsInit]
    private WriteResult WriteWithPrefix(
        in KeySpan key, in EntryPrefix prefix, ReadOnlySpan<byte> value, in WriteOptions unmarked, long now,
        UncommittedEntry? received)
    {
        if (prefix.IsFromLoad && !HasLoadedEntries) HasLoadedEntries = true;

        WriteOptions options = unmarked with { IsMarked = true };
        if (received is not null) return store.Write(received, options, now);
        if (value.Length > StoreOptions.MaxValueBytesLimit - prefix.Length)
        {
            bool fits = value.Length <= GetMaxBytes(prefix.Type) - prefix.Length;
            return fits ? WriteOversized(key, prefix, value, options) : new WriteResult(WriteStatus.TooLarge, 0);
        }

        Span<byte> encodedPrefix = stackalloc byte[prefix.Length];
        prefix.WriteTo(encodedPrefix);
        return store.Write(key.StoreKey, encodedPrefix, value, options, now);
    }

    // The caller's buffer is bounded, and so is the uncommitted entry, which exists only while the buffer is copied.
    private WriteResult WriteOversized(
        in KeySpan key, in EntryPrefix prefix, ReadOnlySpan<byte> value, in WriteOptions options)
    {
        long now = locks.GetTime(key.Hash);
        BeginWriteStatus status = store.BeginWrite(
            key.StoreKey, prefix.Length + value.Length, now, out UncommittedEntry? entry, ignoresQuota: true);
        if (entry is null)
        {
            return new(status is BeginWriteStatus.OutOfMemory ? WriteStatus.OutOfMemory : WriteStatus.TooLarge, 0);
        }

        using (entry)
        {
            entry.Append(prefix.Encode([]));
            entry.Append(value);
            return store.Write(entry, options, now);
        }
    }

    /// <summary>
    /// Removes an entry. If <paramref name="options"/> has a version and an expiration time, the store leaves a
    /// tombstone.
    /// </summary>
    public WriteResult Remove(in KeySpan key, in WriteOptions options)
    {
        if (options.ExpiresAt != 0) Removals?.Record(key.Hash, options.Version);
        WriteResult result = store.Remove(key.StoreKey, options, locks.GetTime(key.Hash));

        // Only a caller's delete leaves a tombstone. Other removals drop a value whose successor was not stored.
        MissCause cause = options.ExpiresAt == 0 ? MissCause.NoRecord : MissCause.Deleted;
        if (result.Status is WriteStatus.Removed) Analyzer?.RecordRemoval(key.Hash, cause);
        return result;
    }

    /// <summary>
    /// Returns whether a key has neither an entry nor a tombstone. It finds out by attempting a removal with the lowest
    /// version, 1. That removal changes nothing: any entry or tombstone is newer, and it creates no tombstone itself.
    /// </summary>
    public bool HasNoEntryOrTombstone(in KeySpan key) =>
        Remove(key, new WriteOptions(Version: 1, When: Condition.IfNewer)).Status is WriteStatus.NotFound;

    /// <summary>
    /// Returns the highest version among the tombstones that the store has evicted early for <paramref name="key"/> or
    /// for other keys that are tracked together with it. The key may have been removed at any version up to this one.
    /// </summary>
    public ulong GetTombstoneWatermark(in KeySpan key) => store.GetWatermark(key.Slot % store.WatermarkCount);

    /// <inheritdoc cref="EntryStore.MergeUsage"/>
    public bool MergeUsage(in KeySpan key, ulong version, EntryUsage usage) =>
        store.MergeUsage(key.StoreKey, version, usage, locks.GetTime(key.Hash));

    /// <summary>Gives a value a new length and overwrites ranges of it, if that is possible in place.</summary>
    public bool TryPatch(in KeySpan key, in EntryHeader old, int length, PatchRanges ranges, in WriteOptions options)
    {
        WriteOptions marked = options with { IsMarked = old.PrefixLength > 0 };
        int addedBytes = length - old.Length;
        return store.TryPatch(key.StoreKey, ranges, old.PrefixLength, marked, locks.GetTime(key.Hash), addedBytes);
    }

    /// <summary>Changes an entry's version and expiration without rewriting its value.</summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="options">The new version and expiration, and the condition for the change.</param>
    /// <param name="prefix">An encoded prefix that replaces the entry's prefix of the same length, or empty.</param>
    public WriteResult Expire(in KeySpan key, in WriteOptions options, ReadOnlySpan<byte> prefix = default) =>
        store.SetExpiration(key.StoreKey, options, locks.GetTime(key.Hash), prefix);
}
