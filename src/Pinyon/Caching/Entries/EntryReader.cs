using System.Runtime.CompilerServices;
using Pinyon.Loading;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Reads entries from a group's store. Separates each value from the metadata stored in front of it
/// (<see cref="EntryPrefix"/>), and hides entries that are invalidated, expired, or from another origin.
/// </summary>
/// <remarks>
/// Only the methods that serve a client's read count as an access, which restarts the time to idle and protects the
/// entry from eviction: <see cref="Read"/> and <see cref="TryPin"/>. Only those methods wait for an atomic section on
/// the key (see <see cref="KeyLockTable"/>).
/// </remarks>
internal sealed class EntryReader(EntryStore store, InvalidationWatermarks watermarks, MonotonicTime time)
{
    public SlotMapping SlotMapping { get; init; }

    /// <summary>The failures of the group's origin, or null if stale entries are never served.</summary>
    public OriginHealth? Origin { get; init; }

    /// <summary>The group's options, whose origin stamp can change, or null if the group has no origin.</summary>
    public GroupOptions? Options { private get; init; }

    /// <summary>The locks of the group's keys.</summary>
    public KeyLockTable KeyLocks { get; } = new(time);

    /// <summary>The versions of the group's missing keys.</summary>
    public RemovalVersionTable Removals { get; } = new();

    /// <inheritdoc cref="InvalidationWatermarks.Prepared"/>
    public PreparedRemovals Prepared { get; } = watermarks.Prepared;

    /// <summary>Returns the slot that a stored key has in this group.</summary>
    public int GetSlot(ReadOnlySpan<byte> key) => SlotMapping.GetSlot(key);

    /// <summary>Copies a stored key into a <see cref="CacheKey"/> with the slot that it has in this group.</summary>
    public CacheKey CreateKey(ReadOnlySpan<byte> key) => new CacheKey(key.ToArray()).WithSlot(SlotMapping);

    /// <summary>Looks up a key for a client, and copies its entry into <paramref name="buffer"/>.</summary>
    public void Read(in KeySpan key, ref EntryBuffer buffer, out EntryHeader entry)
    {
        // Take the key's lock only if the read overlaps an atomic section (see KeyLockTable).
        long now = KeyLocks.GetTime(key.Hash);
        bool isUnlocked = KeyLocks.TryBeginRead(key.Hash, out int sequence);
        ReadStatus status = isUnlocked ? store.Read(key.StoreKey, now, ref buffer) : default;
        if (!isUnlocked || !KeyLocks.IsReadValid(key.Hash, sequence)) status = ReadUnderLock(key, now, ref buffer);
        Describe(key, status, now, ref buffer, out entry);
    }

    /// <summary>Looks up a key like <see cref="Read"/>, for an atomic section that has locked the key.</summary>
    public void ReadLocked(in KeySpan key, long now, ref EntryBuffer buffer, out EntryHeader entry) =>
        Describe(key, store.Read(key.StoreKey, now, ref buffer), now, ref buffer, out entry);

    /// <summary>Looks up a key like <see cref="Read"/>, but does not count as an access.</summary>
    public void Peek(in KeySpan key, ref EntryBuffer buffer, out EntryHeader entry)
    {
        long now = KeyLocks.GetTime(key.Hash);
        Describe(key, store.Peek(key.StoreKey, now, ref buffer), now, ref buffer, out entry);
    }

    /// <summary>Looks up a key without returning its value or counting as an access.</summary>
    [SkipLocalsInit]
    public EntryHeader Peek(in KeySpan key)
    {
        var buffer = new EntryBuffer(stackalloc byte[EntryPrefix.MaxLength]);
        Peek(key, ref buffer, out EntryHeader entry);
        return entry;
    }

    /// <summary>Looks up a key and its attributes without returning its value or counting as an access.</summary>
    [SkipLocalsInit]
    public EntryHeader Peek(in KeySpan key, out EntryAttributes attributes)
    {
        var buffer = new EntryBuffer(stackalloc byte[EntryPrefix.MaxLength]);
        Peek(key, ref buffer, out EntryHeader entry);
        attributes = EntryAttributes.Of(entry, buffer);
        return entry;
    }

    /// <summary>Returns whether one of the removals applies to a key's entry, even if it is hidden already.</summary>
    [SkipLocalsInit]
    public bool IsAffectedBy(ReadOnlySpan<PreparedRemoval> removals, in KeySpan key)
    {
        var buffer = new EntryBuffer(stackalloc byte[EntryPrefix.MaxLength]);
        Peek(key, ref buffer, out EntryHeader entry);
        foreach (PreparedRemoval removal in removals)
        {
            if (entry.Version != 0 && removal.Affects(buffer.Prefix.Tags)) return true;
        }

        return false;
    }

    /// <summary>Looks up a key and pins its entry, so that the value can be read in place.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="buffer">Receives the entry's prefix.</param>
    /// <param name="entry">The result of the lookup.</param>
    /// <param name="pin">The pinned memory, or null if the entry was not found. The caller must dispose it.</param>
    /// <returns>False if the store's limit on pinned memory is reached.</returns>
    public bool TryPin(in KeySpan key, ref EntryBuffer buffer, out EntryHeader entry, out EntryPin? pin)
    {
        long now = KeyLocks.GetTime(key.Hash);
        entry = default;
        using (KeyLocks.GetLock(key.Hash).Enter())
        {
            if (!store.TryPin(key.StoreKey, now, out pin)) return GetLength(key) == 0;
        }

        buffer.CopyFrom(pin);
        Describe(key, ReadStatus.Found, now, ref buffer, out entry);
        ApplyStaleIfError(key.Hash, ref entry);
        if (entry.State is EntryState.Found) return true;

        pin.Dispose();
        pin = null;
        return true;
    }

    /// <summary>
    /// Pins the raw bytes of an entry, including its metadata prefix, so that they can be read in place. Does not check
    /// whether the entry has been invalidated.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="pin">The pinned memory, or null if the key has no entry. The caller must dispose it.</param>
    /// <param name="prefix">
    /// A copy of the entry's first bytes, which include the whole prefix; empty if the entry has no prefix.
    /// </param>
    /// <param name="ignoresQuota">Whether to exceed the store's limit on pinned memory.</param>
    /// <returns>False if the store's limit on pinned memory is reached.</returns>
    public bool TryPinStored(in CacheKey key, out EntryPin? pin, out byte[] prefix, bool ignoresQuota = false)
    {
        prefix = [];
        long now = KeyLocks.GetTime(key.Hash);
        if (!store.TryPin(key.StoreKey, now, out pin, isAccess: false, ignoresQuota)) return GetLength(key) == 0;

        var buffer = new EntryBuffer(maxLength: 0);
        buffer.CopyFrom(pin);
        prefix = buffer.Array!;
        return true;
    }

    /// <summary>
    /// Turns a stale entry into a hit that needs a background reload, if the entry is within its
    /// stale-while-revalidate period, or if its origin fails. Only reads may do so.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void ApplyStaleIfError(ulong keyHash, ref EntryHeader entry)
    {
        if (entry.State is not EntryState.Stale) return;
        if (MayServeStale(keyHash, entry)) entry.State = EntryState.Found;
    }

    /// <summary>
    /// Returns whether an expired entry may stand in for a load that fails or is overdue. A purged one may only after a
    /// load that began after the purge has failed or timed out.
    /// </summary>
    public bool IsFallback(ulong keyHash, in EntryHeader entry) =>
        entry.CacheStatus.IsStale && (!entry.IsPurged || Origin?.HasLoadFailedSince(keyHash, entry.Version) is true);

    /// <summary>Returns whether an entry with a stamp was loaded from another origin than the group has now.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsFromOtherOrigin(ulong originStamp) =>
        originStamp != 0 && Options is { OriginStamp: not 0 and var own } && own != originStamp;

    /// <inheritdoc cref="EntryStore.TryReadRange"/>
    public bool TryReadRange(in CacheKey key, ulong version, long valueOffset, Span<byte> target) =>
        store.TryReadRange(key.StoreKey, version, valueOffset, target, KeyLocks.GetTime(key.Hash));

    /// <inheritdoc cref="EntryStore.GetChecksum"/>
    public ulong? GetChecksum(in CacheKey key, ulong version) =>
        store.GetChecksum(key.StoreKey, version, KeyLocks.GetTime(key.Hash));

    /// <inheritdoc cref="EntryStore.GetUsage"/>
    public EntryUsage? GetUsage(in CacheKey key) => store.GetUsage(key.StoreKey, KeyLocks.GetTime(key.Hash));

    /// <summary>Keeps a locked key's entry for an atomic section whose time is in the past.</summary>
    /// <remarks>
    /// Another thread may be about to remove an entry that was alive at that time. Reading the entry's usage takes the
    /// store's lock, after which the entry is either gone or retained.
    /// </remarks>
    public void Retain(in CacheKey key) => _ = GetUsage(key);

    /// <summary>
    /// Returns a copy of an entry's raw bytes, including the prefix, or null if the entry is missing or too large.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="maxBytes">The maximum number of bytes to copy.</param>
    public byte[]? ReadStored(in CacheKey key, out EntryInfo info, int maxBytes)
    {
        var buffer = new EntryBuffer(maxBytes);
        bool isFound = store.Peek(key.StoreKey, KeyLocks.GetTime(key.Hash), ref buffer) is ReadStatus.Found;
        info = buffer.Info;
        return isFound && info.Length <= maxBytes ? buffer.Array : null;
    }

    /// <summary>
    /// Returns whether a clear, or a removal by tag or prefix, has invalidated the entry that a lookup found.
    /// </summary>
    /// <remarks>
    /// A write that depends on the entry must call this method after it has taken its version from the clock. An
    /// invalidation does not change the stored entry, so the store's compare-and-set cannot detect it. If this method
    /// returns false, any further invalidation has a higher version, and therefore covers the write too.
    /// </remarks>
    public bool WasInvalidatedSince(in CacheKey key, in EntryHeader entry, ReadOnlySpan<byte> tags) =>
        entry.VisibleVersion != 0 && watermarks.IsInvalidated(entry.Version, key, tags);

    /// <inheritdoc cref="InvalidationWatermarks.MayBeSuperseded"/>
    public bool MayBeSuperseded(ulong version) => watermarks.MayBeSuperseded(version);

    /// <inheritdoc cref="InvalidationWatermarks.IsSuperseded"/>
    public bool IsSuperseded(ulong version, in CacheKey key, ReadOnlySpan<byte> tags) =>
        watermarks.IsSuperseded(version, key, tags);

    /// <summary>Returns the stored length of an entry in bytes, or 0 if the key has no entry.</summary>
    public long GetLength(in KeySpan key)
    {
        // The entry is not decoded, so the buffer need not hold its prefix.
        var buffer = new EntryBuffer(stackalloc byte[1]);
        store.Peek(key.StoreKey, KeyLocks.GetTime(key.Hash), ref buffer);
        return buffer.Info.Length;
    }

    /// <summary>
    /// Returns whether an entry found by a scan is visible to callers: not invalidated, stale or a cached "not found".
    /// </summary>
    /// <param name="entry">The entry that the scan is visiting.</param>
    /// <param name="slot">The slot of the entry's key.</param>
    /// <param name="hasNoLoader">Whether the store has never had a stale or negative entry from a loader.</param>
    public bool IsVisible(scoped in VisitedEntry entry, int slot, bool hasNoLoader)
    {
        EntryInfo info = entry.Info;
        bool needsPrefix = info.IsMarked && !(hasNoLoader && info.Version > watermarks.Highest);
        if (!needsPrefix) return !watermarks.IsInvalidated(info.Version, entry.Key, slot, tags: default);
        if (!entry.TryReadStart(EntryPrefix.MaxLength, out ReadOnlySpan<byte> stored, out info)) return false;

        if (!info.IsMarked) return !watermarks.IsInvalidated(info.Version, entry.Key, slot, tags: default);
        var prefix = EntryPrefix.Read(stored);
        bool isStale = prefix is { RefreshAt: not 0, ExpiresAt: not 0 }
            && time.Now >= Math.Max(prefix.RefreshAt, prefix.ExpiresAt);
        if (prefix.IsNegative || isStale || IsFromOtherOrigin(prefix.OriginStamp)) return false;
        return !watermarks.IsInvalidated(info.Version, entry.Key, slot, prefix.Tags);
    }

    /// <summary>Returns the data type of an entry found by a scan.</summary>
    public EntryType GetEntryType(scoped in VisitedEntry entry) =>
        entry.Info.IsMarked ? Peek(CreateKey(entry.Key)).Type : EntryType.String;

    /// <summary>
    /// Returns whether an entry found by a scan has been invalidated, for example by a clear or a tag removal. The
    /// entry of a prepared removal has not, because its tags tell requests to wait.
    /// </summary>
    /// <param name="entry">The entry that the scan is visiting.</param>
    /// <param name="slot">The slot of the entry's key.</param>
    /// <param name="version">The version that was checked, for a conditional removal.</param>
    public bool IsInvalidated(scoped in VisitedEntry entry, int slot, out ulong version)
    {
        EntryInfo info = entry.Info;
        version = info.Version;
        if (watermarks.IsInvalidated(version, entry.Key, slot, tags: default)) return true;
        if (!info.IsMarked) return false;
        if (!entry.TryReadStart(EntryPrefix.MaxLength, out ReadOnlySpan<byte> stored, out info)) return false;

        version = info.Version;
        ReadOnlySpan<byte> tags = info.IsMarked ? EntryPrefix.Read(stored).Tags : default;
        return watermarks.IsInvalidated(version, entry.Key, slot, tags: default)
            || watermarks.IsInvalidatedByTag(version, tags);
    }

    private static void Hide(ref EntryHeader entry)
    {
        entry.State = EntryState.Absent;
        entry.Type = default;
        entry.CacheStatus = default;
    }

    private bool MayServeStale(ulong keyHash, in EntryHeader entry) =>
        entry.CacheStatus.Kind is CacheStatusKind.StaleWhileRevalidate
        || (IsFallback(keyHash, entry) && Origin?.IsFailing(keyHash) is true);

    private ReadStatus ReadUnderLock(in KeySpan key, long now, ref EntryBuffer buffer)
    {
        using (KeyLocks.GetLock(key.Hash).Enter()) return store.Read(key.StoreKey, now, ref buffer);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Describe(in KeySpan key, ReadStatus status, long now, ref EntryBuffer buffer, out EntryHeader entry)
    {
        if (status is not ReadStatus.Found)
        {
            entry = default;
            return;
        }

        buffer.Decode(now, out entry);
        if (IsFromOtherOrigin(entry.OriginStamp)) Hide(ref entry);
        if (entry.Version <= watermarks.Highest) ApplyWatermarks(key, buffer, ref entry);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ApplyWatermarks(in KeySpan key, in EntryBuffer buffer, ref EntryHeader entry)
    {
        entry.IsExpired = entry.Version <= watermarks.Expired;
        if (watermarks.IsInvalidated(entry.Version, key.Bytes, key.Slot, buffer.Prefix.Tags)) Hide(ref entry);
    }
}
