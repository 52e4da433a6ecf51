using System.Runtime.CompilerServices;
using Pinyon.FrontEnds;
using Pinyon.Loading;
using Pinyon.Placement;
using Pinyon.Store;

namespace Pinyon.Entries;

/// <summary>
/// Reads entries from a group's store. Separates each value from the metadata stored in front of it
/// (<see cref="EntryPrefix"/>), and hides entries that have been invalidated or have expired.
/// </summary>
/// <remarks>
/// Only the methods that serve a client's read count as an access, which restarts the time to idle and protects the
/// entry from eviction: <c>Read</c>, <c>Lookup</c>, <see cref="TryPin"/>, <see cref="Locate"/> and <see cref="Touch"/>.
/// Only those methods wait for a procedure on the key (see <see cref="KeyLockTable"/>).
/// </remarks>
internal sealed class EntryReader(EntryStore store, InvalidationWatermarks watermarks, MonotonicTime time)
{
    /// <summary>A maximum length that every value exceeds, for reads that need only an entry's metadata.</summary>
    private const int NoValue = -1;

    public SlotMapping SlotMapping { get; init; }

    /// <summary>The failures of the group's origin, or null if stale entries are never served.</summary>
    public OriginHealth? Origin { get; init; }

    /// <summary>The locks of the group's keys.</summary>
    public KeyLockTable KeyLocks { get; } = new(time);

    /// <summary>Returns the slot that a stored key has in this group.</summary>
    public int GetSlot(ReadOnlySpan<byte> key) => SlotMapping.GetSlot(key);

    /// <summary>Copies a stored key into a <see cref="CacheKey"/> with the slot that it has in this group.</summary>
    public CacheKey CreateKey(ReadOnlySpan<byte> key) => new CacheKey(key.ToArray()).WithSlot(SlotMapping);

    /// <summary>Looks up a key and copies its value out of the store.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="maxBytes">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLarge"/>.
    /// </param>
    /// <param name="servesStale">Whether an entry in its stale-if-error period is found if its origin fails.</param>
    public EntryLookupResult Lookup(in CacheKey key, int maxBytes = int.MaxValue, bool servesStale = false)
    {
        ArraySink sink = default;
        return Read(key.StoreKey, key.Slot, maxBytes, ref sink, servesStale) with { Value = sink.Value };
    }

    /// <summary>Looks up a key and copies its value into <paramref name="sink"/>, without allocating.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="slot">The key's slot in this group.</param>
    /// <param name="maxBytes">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLarge"/>.
    /// </param>
    /// <param name="sink">Receives the value, if the entry is found and the sink accepts its data type.</param>
    /// <param name="servesStale">Whether an entry in its stale-if-error period is found if its origin fails.</param>
    /// <returns>The lookup result, without the value.</returns>
    public EntryLookupResult Read<TSink>(
        scoped EntryKey key, int slot, int maxBytes, ref TSink sink, bool servesStale = false)
        where TSink : IValueSink, allows ref struct
    {
        long now = KeyLocks.GetTime(key.Hash);
        var entry = new ValueSinkAdapter<TSink>(sink, Math.Min(maxBytes, StoreOptions.MaxValueBytesLimit));
        if (ReadStore(key, now, ref entry) is not ReadStatus.Found) return new EntryLookupResult(EntryState.Absent);
        if (entry.IsTooLarge) return DescribeUncopied(key, entry.Info, maxBytes);

        EntryLookupResult lookup = Evaluate(key.Bytes, slot, entry.Info, entry.Stored, now, out int valueOffset);
        if (servesStale) ApplyStaleIfError(key.Hash, ref lookup);
        if (lookup.State is EntryState.Found) entry.CommitValue(lookup.Type, valueOffset);
        sink = entry.Sink;
        return lookup;
    }

    /// <summary>Looks up a key and pins its entry, so that the value can be read in place.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="lookup">The lookup result, without the value.</param>
    /// <param name="pin">The pinned memory, or null if the entry was not found. The caller must dispose it.</param>
    /// <param name="valueOffset">The offset of the value in the pinned bytes, after the prefix.</param>
    /// <returns>False if the store's limit on pinned memory is reached.</returns>
    public bool TryPin(in CacheKey key, out EntryLookupResult lookup, out EntryPin? pin, out int valueOffset)
    {
        long now = KeyLocks.GetTime(key.Hash);
        lookup = new EntryLookupResult(EntryState.Absent);
        valueOffset = 0;
        byte[] prefix;
        lock (KeyLocks.GetLock(key.Hash))
        {
            if (!TryPinWithPrefix(key, isAccess: true, out pin, out prefix)) return false;
        }

        if (pin is null) return true;

        lookup = Evaluate(key.Bytes.Span, key.Slot, pin.Info, prefix, now, out valueOffset);
        ApplyStaleIfError(key.Hash, ref lookup);
        if (lookup.State is EntryState.Found) return true;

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
    public bool TryPinStored(in CacheKey key, out EntryPin? pin, out byte[] prefix, bool ignoresQuota = false) =>
        TryPinWithPrefix(key, isAccess: false, out pin, out prefix, ignoresQuota);

    private bool TryPinWithPrefix(
        in CacheKey key, bool isAccess, out EntryPin? pin, out byte[] prefix, bool ignoresQuota = false)
    {
        prefix = [];
        long now = KeyLocks.GetTime(key.Hash);
        if (!store.TryPin(key.StoreKey, now, out pin, isAccess, ignoresQuota)) return GetLength(key) == 0;
        if (pin.Info.IsMarked) prefix = CopyPrefixBytes(pin);
        return true;
    }

    /// <summary>Looks up a key and locates its value in the store without pinning or copying it.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="valueOffset">The offset of the value in the stored bytes, after the prefix.</param>
    public EntryLookupResult Locate(in CacheKey key, out EntryInfo info, out int valueOffset)
    {
        long now = KeyLocks.GetTime(key.Hash);
        var sink = new BoundedSink(NoValue);
        info = default;
        valueOffset = 0;
        if (ReadStore(key.StoreKey, now, ref sink) is not ReadStatus.Found)
        {
            return new EntryLookupResult(EntryState.Absent);
        }

        info = sink.Info;
        EntryLookupResult lookup = Evaluate(key.Bytes.Span, key.Slot, info, sink.Stored, now, out valueOffset);
        ApplyStaleIfError(key.Hash, ref lookup);
        return lookup;
    }

    /// <summary>
    /// Turns a stale entry into a hit that needs a background reload, if its origin fails. Only reads may do so.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void ApplyStaleIfError(ulong keyHash, ref EntryLookupResult lookup)
    {
        if (lookup.CacheStatus.IsStale && Origin?.IsFailing(keyHash) is true)
        {
            lookup = lookup with { State = EntryState.Found, IsRefreshDue = true };
        }
    }

    /// <inheritdoc cref="EntryStore.TryReadRange"/>
    public bool TryReadRange(in CacheKey key, ulong version, long valueOffset, Span<byte> target) =>
        store.TryReadRange(key.StoreKey, version, valueOffset, target, KeyLocks.GetTime(key.Hash));

    /// <inheritdoc cref="EntryStore.GetChecksum"/>
    public ulong? GetChecksum(in CacheKey key, ulong version) =>
        store.GetChecksum(key.StoreKey, version, KeyLocks.GetTime(key.Hash));

    /// <summary>Looks up a key, and returns both its value and the metadata that an update must preserve.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="maxLength">The length of the longest value to copy. A longer value is returned as empty.</param>
    /// <param name="metadata">The entry's expiration times and tags, or <c>default</c> if nothing is stored.</param>
    public EntryLookupResult Lookup(in CacheKey key, int maxLength, out EntryMetadata metadata) =>
        Read(key, maxLength, isAccess: true, out metadata);

    /// <summary>Looks up a key's state and metadata without returning the value or counting as an access.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="metadata">The entry's expiration times and tags, or <c>default</c> if nothing is stored.</param>
    public EntryLookupResult Peek(in CacheKey key, out EntryMetadata metadata) =>
        Read(key, NoValue, isAccess: false, out metadata);

    /// <summary>Looks up a key's state, metadata and value without counting as an access.</summary>
    /// <inheritdoc cref="Lookup(in CacheKey, int, out EntryMetadata)" path="/param"/>
    public EntryLookupResult PeekValue(in CacheKey key, int maxLength, out EntryMetadata metadata) =>
        Read(key, maxLength, isAccess: false, out metadata);

    /// <summary>Looks up a key's state and metadata without returning the value, and counts as an access.</summary>
    /// <inheritdoc cref="Peek"/>
    public EntryLookupResult Touch(in CacheKey key, out EntryMetadata metadata) =>
        Read(key, NoValue, isAccess: true, out metadata);

    /// <summary>Looks up a key like <see cref="Touch"/>, and copies the start of its value in the same step.</summary>
    /// <param name="key">The key to look up, whose lock the caller must hold.</param>
    /// <param name="buffer">Receives the first stored bytes. It must have room for the longest prefix.</param>
    /// <param name="metadata">The entry's expiration times and tags, which do not refer to the buffer.</param>
    /// <param name="start">The part of the buffer that has the first bytes of the value.</param>
    public EntryLookupResult ReadStart(
        scoped in CacheKey key, byte[] buffer, out EntryMetadata metadata, out ReadOnlySpan<byte> start)
    {
        long now = KeyLocks.GetTime(key.Hash);
        var sink = new BufferSink(buffer);
        if (store.Read(key.StoreKey, now, ref sink) is not ReadStatus.Found)
        {
            metadata = default;
            start = default;
            return new EntryLookupResult(EntryState.Absent);
        }

        metadata = EntryMetadata.From(sink.Info, buffer);
        if (!metadata.Tags.IsEmpty) metadata = metadata with { Tags = metadata.Tags.ToArray() };
        start = buffer.AsSpan(metadata.PrefixLength..(int)Math.Min(sink.Info.Length, buffer.Length));
        return Evaluate(key.Bytes.Span, key.Slot, sink.Info, buffer, now, out _);
    }

    /// <inheritdoc cref="EntryLookupResult.KnownMissCause"/>
    public MissCause? FindMissCause(scoped EntryKey key)
    {
        var sink = new CopySink(NoValue);
        bool isStored = store.Peek(key, KeyLocks.GetTime(key.Hash), ref sink) is ReadStatus.Found;
        return isStored ? Peek(CreateKey(key.Bytes), out _).KnownMissCause : null;
    }

    /// <inheritdoc cref="EntryStore.GetUsage"/>
    public EntryUsage? GetUsage(in CacheKey key) => store.GetUsage(key.StoreKey, KeyLocks.GetTime(key.Hash));

    /// <summary>Keeps a locked key's entry for a procedure whose time is in the past.</summary>
    /// <remarks>
    /// Another thread may be about to remove an entry that was alive at that time. Reading the entry's usage takes the
    /// store's lock, after which the entry is either gone or retained.
    /// </remarks>
    public void Retain(in CacheKey key) => _ = GetUsage(key);

    // Returns the result of a read that found an entry too large to copy.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private EntryLookupResult DescribeUncopied(scoped EntryKey key, in EntryInfo info, int maxBytes)
    {
        if (info.Length > maxBytes) return new(EntryState.TooLarge, Version: info.Version);

        // Only a collection is this large. Report its type without copying it, unless it has just been replaced.
        EntryLookupResult collection = Peek(CreateKey(key.Bytes), out _);
        return collection.Type is EntryType.String ? new EntryLookupResult(EntryState.Absent) : collection;
    }

    // Reads the store only once, so that the value and the metadata belong to the same version.
    private EntryLookupResult Read(in CacheKey key, int maxLength, bool isAccess, out EntryMetadata metadata)
    {
        long now = KeyLocks.GetTime(key.Hash);
        var sink = new BoundedSink(maxLength);
        metadata = default;
        ReadStatus status =
            isAccess ? ReadStore(key.StoreKey, now, ref sink) : store.Peek(key.StoreKey, now, ref sink);
        if (status is not ReadStatus.Found) return new EntryLookupResult(EntryState.Absent);

        byte[] stored = sink.Stored ?? [];
        metadata = EntryMetadata.From(sink.Info, stored);
        EntryLookupResult lookup = Evaluate(key.Bytes.Span, key.Slot, sink.Info, stored, now, out int valueOffset);
        bool hasValue = lookup.State is EntryState.Found or EntryState.Stale && metadata.Length <= maxLength;
        return hasValue ? lookup with { Value = stored.AsMemory(valueOffset) } : lookup;
    }

    // Reads the store for a client. Takes the key's lock only if the read overlaps a procedure.
    private ReadStatus ReadStore<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        if (KeyLocks.TryBeginRead(key.Hash, out int sequence))
        {
            ReadStatus status = store.Read(key, now, ref sink);
            if (KeyLocks.IsReadValid(key.Hash, sequence)) return status;
        }

        return ReadStoreLocked(key, now, ref sink);
    }

    private ReadStatus ReadStoreLocked<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        // A worker may hold another stripe, so waiting for this one could deadlock.
        if (KeyLocks.IsOnWorker) return store.Read(key, now, ref sink);
        lock (KeyLocks.GetLock(key.Hash)) return store.Read(key, now, ref sink);
    }

    /// <summary>
    /// Returns a copy of an entry's raw bytes, including the prefix, or null if the entry is missing or too large.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="maxBytes">The maximum number of bytes to copy.</param>
    public byte[]? ReadStored(in CacheKey key, out EntryInfo info, int maxBytes = int.MaxValue)
    {
        var sink = new CopySink(maxBytes);
        store.Peek(key.StoreKey, KeyLocks.GetTime(key.Hash), ref sink);
        info = sink.Info;
        return sink.Value;
    }

    /// <summary>
    /// Returns whether a clear, or a removal by tag or prefix, has invalidated the entry that a lookup found.
    /// </summary>
    /// <remarks>
    /// A write that depends on the entry must call this method after it has taken its version from the clock. An
    /// invalidation does not change the stored entry, so the store's compare-and-set cannot detect it. If this method
    /// returns false, any further invalidation has a higher version, and therefore covers the write too.
    /// </remarks>
    public bool WasInvalidatedSince(in CacheKey key, in EntryLookupResult lookup, in EntryMetadata metadata)
    {
        if (lookup.VisibleVersion == 0) return false;
        watermarks.WaitForRaise();
        return watermarks.IsInvalidated(lookup.Version, key, metadata.Tags.Span);
    }

    /// <summary>Returns false if <see cref="IsSuperseded"/> is false for every key and all tags.</summary>
    public bool MayBeSuperseded(ulong version) => version <= watermarks.Highest;

    /// <inheritdoc cref="InvalidationWatermarks.IsSuperseded"/>
    public bool IsSuperseded(ulong version, in CacheKey key, ReadOnlySpan<byte> tags) =>
        watermarks.IsSuperseded(version, key, tags);

    /// <summary>
    /// Returns the stored length of an entry in bytes without copying it, or 0 if the key has no entry.
    /// </summary>
    public long GetLength(in CacheKey key)
    {
        var sink = new CopySink(-1);
        store.Peek(key.StoreKey, KeyLocks.GetTime(key.Hash), ref sink);
        return sink.Info.Length;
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
        return !prefix.IsNegative && !isStale && !watermarks.IsInvalidated(info.Version, entry.Key, slot, prefix.Tags);
    }

    /// <summary>Returns the data type of an entry found by a scan.</summary>
    public EntryType GetEntryType(scoped in VisitedEntry entry) =>
        entry.Info.IsMarked ? Peek(CreateKey(entry.Key), out _).Type : EntryType.String;

    /// <summary>
    /// Returns whether an entry found by a scan has been invalidated, for example by a clear or a tag removal.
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
        return watermarks.IsInvalidated(version, entry.Key, slot, tags);
    }

    // Returns the state and metadata of an entry, without its value. The stored bytes must include the whole prefix.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private EntryLookupResult Evaluate(
        ReadOnlySpan<byte> key, int slot, in EntryInfo info, ReadOnlySpan<byte> stored, long now, out int valueOffset)
    {
        if (info.IsMarked) return EvaluateWithPrefix(key, slot, info, stored, now, out valueOffset);
        valueOffset = 0;
        return watermarks.IsInvalidated(info.Version, key, slot, tags: default)
            ? new EntryLookupResult(EntryState.Absent, Version: info.Version)
            : new EntryLookupResult(EntryState.Found, Value: default, info.Flags, info.Version)
            {
                TimeToLive = TimeMath.ToRemaining(info.ExpiresAt, now),
                IsExpired = info.Version <= watermarks.Expired,
                NearCacheLifetime = GetNearCacheLifetime(info.TimeToIdle, info.ExpiresAt, now),
            };
    }

    private EntryLookupResult EvaluateWithPrefix(
        ReadOnlySpan<byte> key, int slot, in EntryInfo info, ReadOnlySpan<byte> stored, long now, out int valueOffset)
    {
        var prefix = EntryPrefix.Read(stored);
        valueOffset = prefix.Length;
        if (watermarks.IsInvalidated(info.Version, key, slot, prefix.Tags))
        {
            return new EntryLookupResult(EntryState.Absent, Version: info.Version);
        }

        if (prefix.IsNegative)
        {
            return new EntryLookupResult(
                EntryState.NegativeHit,
                Version: info.Version,
                TimeToLive: TimeMath.ToRemaining(info.ExpiresAt, now));
        }

        bool isRefreshDue = prefix.RefreshAt != 0 && now >= prefix.RefreshAt;
        long expiresAt = prefix.RefreshAt == 0 ? info.ExpiresAt : prefix.ExpiresAt;
        bool isStale = isRefreshDue && expiresAt != 0 && now >= expiresAt;
        return new EntryLookupResult(
            isStale ? EntryState.Stale : EntryState.Found,
            Value: default,
            info.Flags,
            info.Version,
            TimeMath.ToRemaining(expiresAt, now),
            isRefreshDue && !isStale)
        {
            Type = prefix.Type,
            ContentType = ContentTypeCodec.Decode(prefix.ContentType),
            CacheStatus = isStale ? GetStaleStatus(info, prefix, now) : default,
            IsExpired = info.Version <= watermarks.Expired,
            NearCacheLifetime = isRefreshDue
                ? 0
                : GetNearCacheLifetime(info.TimeToIdle, prefix.RefreshAt == 0 ? expiresAt : prefix.RefreshAt, now),
        };
    }

    // Returns the status with which an expired entry may be served, or the default after its stale-if-error period.
    private static CacheStatus GetStaleStatus(in EntryInfo info, in EntryPrefix prefix, long now)
    {
        long servedUntil = info.ExpiresAt - (prefix.Validator.IsEmpty ? 0 : ExpirationPolicy.RevalidationPeriod);
        long staleSeconds = 1 + ((now - prefix.ExpiresAt) / TimeSpan.MillisecondsPerSecond);
        return now < servedUntil ? new CacheStatus(CacheStatusKind.Stale, (uint)staleSeconds) : default;
    }

    private static byte[] CopyPrefixBytes(EntryPin pin)
    {
        byte[] first = new byte[Math.Min(pin.Info.Length, EntryPrefix.MaxLength)];
        int filled = 0;
        for (int i = 0; filled < first.Length; i++)
        {
            ReadOnlySpan<byte> segment = pin.Segments[i].Span;
            segment = segment[..Math.Min(segment.Length, first.Length - filled)];
            segment.CopyTo(first.AsSpan(filled));
            filled += segment.Length;
        }

        return first;
    }

    // Returns how long the entry may stay in another member's near cache, in milliseconds. The result is at most a
    // third of the time to idle, because near-cache hits do not reset the idle timer at the owner. The member must then
    // read from the owner again, which resets the timer before the entry expires.
    private static long GetNearCacheLifetime(long timeToIdle, long expiresAt, long now)
    {
        long lifetime = expiresAt == 0
            ? ExpirationPolicy.MaxL1Lifetime
            : Math.Min(ExpirationPolicy.MaxL1Lifetime, TimeMath.ToRemaining(expiresAt, now));
        return timeToIdle == 0 ? lifetime : Math.Min(lifetime, Math.Max(1, timeToIdle / 3));
    }

    /// <summary>Receives an entry from the store into a new array.</summary>
    /// <param name="maxBytes">
    /// The maximum number of bytes to copy. For a larger entry, only the metadata is captured.
    /// </param>
    private struct CopySink(int maxBytes) : IEntrySink
    {
        public byte[]? Value;
        public EntryInfo Info;

        public Span<byte> Reserve(scoped in EntryInfo info) =>
            Value = info.Length <= maxBytes ? GC.AllocateUninitializedArray<byte>((int)info.Length) : null;

        public void Commit(scoped in EntryInfo info) => Info = info;
    }

    /// <summary>Receives an entry's metadata from the store, and as many of its bytes as fit in a buffer.</summary>
    private struct BufferSink(byte[] buffer) : IEntrySink
    {
        public EntryInfo Info;

        public static bool AllowsTruncation => true;

        public readonly Span<byte> Reserve(scoped in EntryInfo info) => buffer;

        public void Commit(scoped in EntryInfo info) => Info = info;
    }

    /// <summary>
    /// Receives an entry's metadata from the store, and copies the whole entry if its value has at most
    /// <paramref name="maxLength"/> bytes. Of a longer entry, it copies enough leading bytes to contain the prefix.
    /// </summary>
    private struct BoundedSink(int maxLength) : IEntrySink
    {
        public byte[]? Stored;
        public EntryInfo Info;

        public static bool AllowsTruncation => true;

        public Span<byte> Reserve(scoped in EntryInfo info)
        {
            int maxPrefixLength = info.IsMarked ? EntryPrefix.MaxLength : 0;
            int length = (int)(info.Length - maxPrefixLength <= maxLength ? info.Length : maxPrefixLength);
            return Stored = length == 0 ? [] : GC.AllocateUninitializedArray<byte>(length);
        }

        public void Commit(scoped in EntryInfo info) => Info = info;
    }
}
