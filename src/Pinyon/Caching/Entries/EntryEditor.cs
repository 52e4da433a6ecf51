using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Changes entries in a group's store for procedures and atomic updates. The caller chooses the version and the
/// condition of each change, and repeats the change if the result is <see cref="WriteStatus.ConditionFailed"/>.
/// </summary>
internal sealed class EntryEditor(
    EntryReader reader, LargeValueStore largeValues, EntryWriter writer, ExpirationPolicy times, MonotonicTime time)
{
    /// <summary>
    /// The length above which a copy can wait for other copies, and a collection is copied regardless of the store's
    /// limit for transfers.
    /// </summary>
    public const int MaxOrdinaryCopyLength = 1 << 20;

    /// <summary>
    /// Lets one large value at a time be copied on the heap or beyond the store's limit for transfers. One value per
    /// thread would not fit.
    /// </summary>
    private static readonly OrderedLock LargeBufferLock = new(LockRank.LargeCopy);

    /// <summary>Returns whether this process has been paused since the running write was admitted.</summary>
    public Func<bool> WasPaused { private get; set; } = static () => false;

    public EntryReader Reader => reader;

    /// <summary>Receives the patches and expiration changes under the key's lock, or null if nobody listens.</summary>
    public ReplicaPatcher? Observer { get; set; }

    /// <inheritdoc cref="EntryWriter.MissingKeys"/>
    public MissingKeyStamps MissingKeys => writer.MissingKeys;

    /// <inheritdoc cref="EntryWriter.MaxValueBytes"/>
    public int MaxValueLength => writer.MaxValueBytes;

    /// <inheritdoc cref="EntryWriter.MaxCollectionBytes"/>
    public int MaxCollectionLength => writer.MaxCollectionBytes;

    /// <summary>
    /// Returns options that write <paramref name="version"/> only if the stored version is still
    /// <paramref name="storedVersion"/>, where 0 means that nothing is stored.
    /// </summary>
    public static WriteOptions CompareAndSet(ulong storedVersion, ulong version) => storedVersion == 0
        ? new WriteOptions(version, When: Condition.IfAbsent)
        : new WriteOptions(version, When: Condition.IfVersion, ExpectedVersion: storedVersion);

    /// <summary>Returns the attributes of a new entry. A duration of 0 selects the group's default.</summary>
    public EntryAttributes CreateAttributes(long now, long timeToLive = 0, long timeToIdle = 0) => new()
    {
        ExpiresAt = TimeMath.ToAbsolute(times.GetTimeToLive(timeToLive), now),
        TimeToIdle = times.GetTimeToIdle(timeToIdle),
    };

    /// <summary>Stores a value with the attributes.</summary>
    public WriteResult Write(
        in KeySpan key, ReadOnlySpan<byte> value, in EntryAttributes attributes, in WriteOptions options) =>
        writer.Write(key, attributes.ToPrefix(), value, attributes.AddTo(options), reader.KeyLocks.GetTime(key.Hash));

    /// <summary>
    /// Changes the length and some ranges of a value. The change is made in place if the value fits its memory and
    /// does not shrink, and no reader has pinned the value. Otherwise the value is copied.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="old">The entry to change. If it was not found, the value starts empty.</param>
    /// <param name="length">The new length. The value is truncated, or padded with zeros.</param>
    /// <param name="ranges">The ranges to write, which must lie within the new length.</param>
    /// <param name="attributes">
    /// The attributes of the changed entry. An existing entry must retain its data type, content type and tags.
    /// </param>
    /// <param name="options">The new version and the condition.</param>
    /// <param name="maxBufferLength">The length of the longest value that may be changed outside the store.</param>
    public WriteStatus Patch(
        in CacheKey key,
        in EntryHeader old,
        int length,
        PatchRanges ranges,
        in EntryAttributes attributes,
        in WriteOptions options,
        int maxBufferLength = int.MaxValue)
    {
        if (length > writer.GetMaxBytes(attributes.Type)) return WriteStatus.TooLarge;
        bool keepsPrefix = old.VisibleVersion != 0 && !old.HasLoaderState;
        PeerPatch? patch = keepsPrefix && length >= old.Length ? Describe(key, old, ranges) : null;
        WriteOptions complete = attributes.AddTo(options);
        bool isInPlace = keepsPrefix && writer.TryPatch(key, old, length, ranges, complete);
        WriteStatus status = isInPlace
            ? WriteStatus.Stored
            : Rewrite(key, old, key, length, ranges, attributes.ToPrefix(), complete, maxBufferLength).Status;
        return Report(key, patch, options, status);
    }

    /// <summary>Stores a copy of an entry's value under a key, which may be the entry's own.</summary>
    /// <param name="source">The key of the entry.</param>
    /// <param name="old">The entry, which has been found.</param>
    /// <param name="target">The key to write.</param>
    /// <param name="attributes">The attributes of the copy.</param>
    /// <param name="options">The version of the copy, and the condition for the target.</param>
    /// <param name="maxBufferLength">The length of the longest value that may be copied outside the store.</param>
    /// <returns>The result of the write. The condition also fails if the source has changed.</returns>
    public WriteResult Copy(
        in CacheKey source,
        in EntryHeader old,
        in CacheKey target,
        in EntryAttributes attributes,
        in WriteOptions options,
        int maxBufferLength) =>
        Rewrite(
            source, old, target, old.Length, ranges: default, attributes.ToPrefix(), attributes.AddTo(options),
            maxBufferLength);

    /// <summary>
    /// Replaces an entry by an expired copy that only stale-if-error can return. The copy has no validator, so the
    /// origin must send the whole value again.
    /// </summary>
    /// <param name="key">The key of the entry, whose lock the caller holds.</param>
    /// <param name="options">The version of the copy, and the condition.</param>
    /// <returns>False if nothing was changed, because no such value exists, or its copy does not fit.</returns>
    public bool TryPurge(in CacheKey key, in WriteOptions options)
    {
        var buffer = new EntryBuffer(maxLength: 0);
        reader.Peek(key, ref buffer, out EntryHeader old);
        if (old is not { State: EntryState.Found or EntryState.Stale, Type: EntryType.String }) return false;

        // The stale-if-error period starts now, unless it has started already.
        bool expires = old.ExpiresAt != 0;
        long staleIfError = expires ? buffer.Prefix.GetStaleIfError(old.RemoveAt) : times.StaleIfError;
        long expiresAt = expires ? Math.Min(old.ExpiresAt, old.ReadAt) : old.ReadAt;
        long servedUntil = TimeMath.SaturatingAdd(expiresAt, staleIfError);
        if (servedUntil <= old.ReadAt) return false;

        var prefix = new EntryPrefix
        {
            IsPurged = true,
            RefreshAt = expiresAt,
            ExpiresAt = expiresAt,
            OriginStamp = old.OriginStamp,
            ContentType = buffer.Prefix.ContentType,
            Tags = buffer.Prefix.Tags,
        };
        long removeAt = TimeMath.SaturatingAdd(servedUntil, ExpirationPolicy.TombstoneLifetime);
        WriteOptions complete = options with { Flags = old.Flags, ExpiresAt = removeAt, TimeToIdle = old.TimeToIdle };
        old.State = EntryState.Found;
        return Rewrite(key, old, key, old.Length, ranges: default, prefix, complete, PeerResult.MaxInlineValueLength)
            .Status is WriteStatus.Stored;
    }

    /// <summary>
    /// Gives an existing entry the version, expiration time and time to idle in <paramref name="options"/>, without
    /// copying a large value. Like any other write, the change makes a provisional entry a regular one.
    /// </summary>
    public WriteStatus SetExpiration(in CacheKey key, in EntryHeader old, in WriteOptions options)
    {
        if (!old.HasLoaderState)
        {
            PeerPatch? patch = Describe(key, old, ranges: default);
            return Report(key, patch, options, writer.Expire(key, options).Status);
        }

        var buffer = new EntryBuffer(maxLength: 0);
        reader.Peek(key, ref buffer, out EntryHeader current);
        if (current.Version != old.Version) return WriteStatus.ConditionFailed;

        // The prefix is overwritten in place, so an ETag version is replaced instead of removed.
        ulong eTagVersion = old.ETagVersion == 0 ? 0 : options.Version;
        EntryPrefix prefix = buffer.Prefix with { IsProvisional = false, ETagVersion = eTagVersion };
        if (old.RefreshAt == 0) return writer.Expire(key, options, prefix.Encode([])).Status;

        // An entry that is scheduled for a background refresh also stores its refresh and expiration times in its
        // prefix. Keep the refresh only if it is due before the new expiration time. Otherwise schedule it for that
        // time, at which the store removes the entry, so that the prefix keeps its length and is overwritten in place.
        long expiresAt = options.ExpiresAt;
        bool keepsRefresh = expiresAt == 0 || expiresAt == old.ExpiresAt || old.RefreshAt < expiresAt;
        long staleIfError = old.RemoveAt == 0 ? 0 : old.RemoveAt - old.ExpiresAt;
        long refreshAt = keepsRefresh ? old.RefreshAt : expiresAt;

        // Without RefreshAfter, the refresh time only marks the expiration, and so moves with it.
        if (old.RefreshAt == old.ExpiresAt) refreshAt = expiresAt == 0 ? long.MaxValue : expiresAt;
        prefix = prefix with { RefreshAt = refreshAt, ExpiresAt = expiresAt };
        long removeAt = keepsRefresh && expiresAt != 0
            ? TimeMath.SaturatingAdd(expiresAt, staleIfError)
            : expiresAt;
        return writer.Expire(key, options with { ExpiresAt = removeAt }, prefix.Encode([])).Status;
    }

    /// <summary>
    /// Returns whether an update must not be applied with a version that it has just taken. After a pause, that version
    /// would let an update of an old value replace the writes of the node that has taken the key over.
    /// </summary>
    public bool IsTooLate(ulong version, ulong notAfter) => version > notAfter || WasPaused();

    /// <summary>Removes an entry, and leaves a tombstone with the version in <paramref name="options"/>.</summary>
    public WriteStatus Remove(in CacheKey key, in WriteOptions options) =>
        writer.Remove(key, options with { ExpiresAt = time.Now + ExpirationPolicy.TombstoneLifetime }).Status;

    // Describes a change that is about to be applied, or returns null if the observer does not want it.
    private PeerPatch? Describe(in CacheKey key, in EntryHeader old, PatchRanges ranges)
    {
        if (Observer?.WantsPatch(key, old.Length, ranges.EncodedLength) is not true) return null;
        return reader.GetChecksum(key, old.Version) is { } sum ? new(old.Version, sum, ranges.Encode()) : null;
    }

    private WriteStatus Report(in CacheKey key, PeerPatch? patch, in WriteOptions options, WriteStatus status)
    {
        if (status is WriteStatus.Stored && patch is { } applied) Observer?.OnPatched(key, applied, options.Version);
        return status;
    }

    // Writes a patched copy of a value. A large value is copied within the store, unless the store has no space for
    // both the old and the new value.
    private WriteResult Rewrite(
        in CacheKey source,
        in EntryHeader old,
        in CacheKey target,
        int length,
        PatchRanges ranges,
        in EntryPrefix prefix,
        in WriteOptions options,
        int maxBufferLength)
    {
        ulong oldVersion = old.VisibleVersion;
        bool isLarge = length > PeerResult.MaxInlineValueLength;

        // A string that grows gets room for further appends. A collection leaves such room within its value.
        bool isAppend = oldVersion != 0 && length > old.Length && prefix.Type is EntryType.String;
        int spareBytes = isAppend && !options.IsReserved ? Math.Min(length / 8, UncommittedEntry.MaxSpareBytes) : 0;
        WriteResult result = isLarge
            ? CopyInStore(source, target, oldVersion, length, spareBytes, ranges, prefix, options)
            : new WriteResult(WriteStatus.TooLarge, 0);
        if (result.Status is not WriteStatus.Stored && isLarge && spareBytes > 0)
        {
            result = CopyInStore(source, target, oldVersion, length, spareBytes: 0, ranges, prefix, options);
        }

        if (result.Status is WriteStatus.Stored or WriteStatus.ConditionFailed) return result;

        var sourceChanged = new WriteResult(WriteStatus.ConditionFailed, 0);
        if (length > maxBufferLength) return reader.Peek(source).VisibleVersion != oldVersion ? sourceChanged : result;

        using Lock.Scope scope = length > MaxOrdinaryCopyLength ? LargeBufferLock.Enter() : default;
        byte[] buffer = isLarge ? ByteArrays.Allocate(length) : BytePool.Shared.Rent(length);
        try
        {
            Span<byte> value = buffer.AsSpan(0, length);
            int retained = oldVersion == 0 ? 0 : Math.Min(old.Length, length);
            if (retained > 0 && !reader.TryReadRange(source, oldVersion, old.PrefixLength, value[..retained]))
            {
                return sourceChanged;
            }

            value[retained..].Clear();
            ranges.ApplyTo(value);
            return writer.Write(target, prefix, value, options, reader.KeyLocks.GetTime(target.Hash));
        }
        finally
        {
            if (!isLarge) BytePool.Shared.Return(buffer);
        }
    }

    // Fails if the store has no space for both values, or if the old value has changed.
    private WriteResult CopyInStore(
        in CacheKey source,
        in CacheKey target,
        ulong oldVersion,
        int length,
        int spareBytes,
        PatchRanges ranges,
        in EntryPrefix prefix,
        in WriteOptions options)
    {
        byte[] prefixBytes = prefix.IsNeeded ? prefix.Encode([]) : [];

        // A collection can be too large for a buffer, so its copy must not depend on other transfers.
        bool ignoresQuota = prefix.Type is not EntryType.String && length > MaxOrdinaryCopyLength;
        using Lock.Scope scope = ignoresQuota ? LargeBufferLock.Enter() : default;
        UncommittedEntry? copy = largeValues.TryCopyPatched(
            source, target, oldVersion, prefixBytes, length, spareBytes, ranges, ignoresQuota);
        if (copy is null) return new WriteResult(WriteStatus.TooLarge, 0);
        try
        {
            return writer.Write(target, prefix, default, options, reader.KeyLocks.GetTime(target.Hash), copy);
        }
        finally
        {
            largeValues.Writer.Release(copy);
        }
    }
}
