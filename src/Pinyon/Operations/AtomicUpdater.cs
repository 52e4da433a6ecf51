using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Operations;

/// <summary>
/// Applies atomic read-modify-write operations, such as increment, append and expire, to entries in the local store.
/// </summary>
internal sealed class AtomicUpdater(
    EntryReader reader,
    LargeValueStore largeValues,
    EntryWriter writer,
    ExpirationPolicy times,
    HybridClock clock,
    MonotonicTime time)
{
    // An update is a compare-and-set loop. It runs at the owner, so a retry needs no network round trip:
    //
    //   1  read the entry           version 7, "41"
    //   2  validate and compute     stop if the entry is missing, is not a number, would be too large, and so on
    //   3  assign a version         9, which is above 7; stop if it is past the write's deadline
    //   4  write if still at 7      start again if another write or an invalidation came in between
    //
    // A large previous value that the update returns is pinned in the store until it has been read, not copied. An
    // append or set-range on a large value builds the new value inside the store (TryUpdateLargeValue) if both values
    // fit.
    //
    // The loop is lock-free: it repeats only because another write succeeded. As in every conditional write, an entry
    // that is stale, invalidated or a cached "not found" counts as absent.

    /// <summary>Applies the atomic update in <see cref="PeerItem.Update"/> to the item's key.</summary>
    /// <param name="item">
    /// The key, the update, and the flags, expiration and tags to use if a new entry is created.
    /// </param>
    /// <param name="notAfter">
    /// The write deadline as a clock value. If the new version would be higher, nothing is changed.
    /// </param>
    /// <returns>
    /// "Found" if an existing entry was changed, "stored" if an entry was created, or "not found" if the update
    /// requires an entry and there is none. Any other status is the reason why nothing was changed.
    /// </returns>
    public PeerResult Apply(in PeerItem item, ulong notAfter)
    {
        while (true)
        {
            // 1. Read the current entry. An append or set-range on a large value is instead applied completely by
            //    TryUpdateLargeValue, which avoids copying the value.
            if (TryUpdateLargeValue(item, notAfter) is { } changed) return changed;
            if (!TryLookup(item, out EntryLookupResult lookup, out EntryMetadata metadata))
            {
                return new PeerResult(PeerStatus.Busy);
            }

            // 2. Check the preconditions and compute the new value.
            if (CheckPreconditions(item, lookup, metadata) is { } rejection) return rejection;
            ReadOnlyMemory<byte>? old = lookup.VisibleVersion == 0 ? default(ReadOnlyMemory<byte>?) : lookup.Value;
            PeerStatus? failure = ValueTransforms.TryCompute(
                item, old, writer.MaxValueBytes, out ReadOnlyMemory<byte> value);
            if (failure is { } status) return new PeerResult(status, Version: lookup.VisibleVersion);

            // 3. Assign a version above the current one. Versions are timestamps, so reject the update if the new
            //    version is later than the write's deadline.
            WriteOptions options = WriteRules.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
            if (options.Version > notAfter)
            {
                lookup.Stream?.Dispose();
                return WriteRules.DeadlineExceeded(options.Version);
            }

            // 4. Write only if the entry is unchanged since step 1. Otherwise start again.
            if (reader.WasInvalidatedSince(item.Key, lookup, metadata))
            {
                lookup.Stream?.Dispose();
                continue;
            }

            switch (Write(item, lookup, metadata, value, options))
            {
                case WriteStatus.Stored or WriteStatus.Removed:
                    return CreateResult(item.Update!, lookup, metadata, value.Length, options.Version, value);
                case (WriteStatus.TooLarge or WriteStatus.OutOfMemory) and var refusal:
                    lookup.Stream?.Dispose();
                    return WriteRules.Refused(refusal);
            }

            lookup.Stream?.Dispose();
        }
    }

    // Applies an append or set-range to a large value inside the store, without copying the value to the managed heap.
    // Returns null to fall back to the general path: if the value is small, if the old and the new value do not both
    // fit, or if another write or an invalidation came in between.
    private PeerResult? TryUpdateLargeValue(in PeerItem item, ulong notAfter)
    {
        PeerUpdate update = item.Update!;
        if (update.Kind is not (PeerUpdateKind.Append or PeerUpdateKind.SetRange)) return null;

        EntryLookupResult lookup = reader.Peek(item.Key, out EntryMetadata metadata);
        bool exists = lookup.VisibleVersion != 0;
        long oldLength = exists ? metadata.Length : 0;
        long offset = update.Kind is PeerUpdateKind.Append ? oldLength : update.Amount;
        long length = Math.Max(oldLength, offset + item.Value.Length);
        bool canUpdateInStore = length > PeerResult.MaxInlineValueLength
            && (!exists || lookup.Type is EntryType.String)
            && offset <= writer.MaxValueBytes - item.Value.Length
            && WriteRules.IsConditionMet(item, lookup.VisibleVersion);
        if (!canUpdateInStore) return null;

        WriteOptions options = WriteRules.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
        if (options.Version > notAfter) return WriteRules.DeadlineExceeded(options.Version);
        if (reader.WasInvalidatedSince(item.Key, lookup, metadata)) return null;

        EntryPrefix prefix = exists ? CreateRetainedPrefix(lookup, metadata) : EntryMutator.CreatePrefix(item);
        byte[] prefixBytes = prefix.IsNeeded ? prefix.Encode([]) : [];
        if (largeValues.TryWriteRange(item.Key, lookup.VisibleVersion, prefixBytes, offset, item.Value.Span)
            is not { } uncommitted)
        {
            return null;
        }

        try
        {
            WriteStatus status = exists
                ? WriteChanged(item.Key, lookup, metadata, default, options, uncommitted)
                : WriteNew(item, default, options, uncommitted);
            return status is WriteStatus.Stored
                ? CreateResult(update, lookup, metadata, length, options.Version)
                : null;
        }
        finally
        {
            largeValues.Writer.Release(uncommitted);
        }
    }

    /// <summary>
    /// Reads the parts of the entry that the update needs: the metadata, and the value unless only the expiration
    /// changes.
    /// </summary>
    /// <returns>
    /// False if the update must return a large previous value, but the store's limit on pinned memory is reached.
    /// </returns>
    private bool TryLookup(in PeerItem item, out EntryLookupResult lookup, out EntryMetadata metadata)
    {
        metadata = default;
        if (item.Update!.ReturnsOldValue)
        {
            lookup = reader.Lookup(item.Key, PeerResult.MaxInlineValueLength);
            return lookup.State is not EntryState.TooLarge || largeValues.Reader.TryOpenPinned(item.Key, out lookup);
        }

        lookup = item.Update switch
        {
            { ChangesExpiration: true } => reader.Peek(item.Key, out metadata),
            // A longer value is returned as empty, which is not a number either.
            { Kind: PeerUpdateKind.Increment } =>
                reader.Lookup(item.Key, ValueTransforms.MaxNumberLength, out metadata),
            _ => reader.Lookup(item.Key, int.MaxValue, out metadata),
        };
        return true;
    }

    private static PeerResult? CheckPreconditions(
        in PeerItem item, in EntryLookupResult lookup, in EntryMetadata metadata)
    {
        PeerUpdate update = item.Update!;
        bool exists = lookup.VisibleVersion != 0;
        if (!WriteRules.IsConditionMet(item, lookup.VisibleVersion))
        {
            lookup.Stream?.Dispose();
            return WriteRules.ConditionFailed(lookup.VisibleVersion);
        }

        if (exists && lookup.Type is not EntryType.String && !update.ChangesExpiration)
        {
            lookup.Stream?.Dispose();
            return new PeerResult(PeerStatus.WrongType);
        }

        if (!exists && update.NeedsEntry) return new PeerResult(PeerStatus.NotFound);
        return update.Kind is PeerUpdateKind.Persist && metadata.ExpiresAt == 0
            ? WriteRules.ConditionFailed(lookup.VisibleVersion)
            : null;
    }

    private WriteStatus Write(
        in PeerItem item,
        in EntryLookupResult lookup,
        in EntryMetadata metadata,
        ReadOnlyMemory<byte> value,
        in WriteOptions options)
    {
        switch (item.Update!.Kind)
        {
            case PeerUpdateKind.GetAndRemove:
                long tombstoneExpiresAt = time.Now + ExpirationPolicy.TombstoneLifetime;
                return writer.Remove(item.Key, options with { ExpiresAt = tombstoneExpiresAt }).Status;
            case PeerUpdateKind.Expire or PeerUpdateKind.ExpireAndIdle or PeerUpdateKind.Persist:
                return SetExpiration(item, lookup, metadata, options);
            case PeerUpdateKind.Idle:
                WriteOptions idleOptions = options with { ExpiresAt = metadata.RemoveAt, TimeToIdle = item.TimeToIdle };
                return writer.Expire(item.Key, idleOptions).Status;
            case PeerUpdateKind.GetAndSet:
                return WriteNew(item, value, options);
            default:
                return lookup.VisibleVersion == 0
                    ? WriteNew(item, value, options)
                    : WriteChanged(item.Key, lookup, metadata, value, options);
        }
    }

    private WriteStatus WriteNew(
        in PeerItem item, ReadOnlyMemory<byte> value, in WriteOptions options, UncommittedEntry? uncommitted = null)
    {
        return writer.Write(item.Key, EntryMutator.CreatePrefix(item), value.Span, options with
        {
            Flags = item.Flags,
            ExpiresAt = ExpirationPolicy.ToAbsolute(times.GetTimeToLive(item.TimeToLive), time.Now),
            TimeToIdle = times.GetTimeToIdle(item.TimeToIdle),
        }, uncommitted).Status;
    }

    // Returns the prefix with the data type, content type and tags of an existing entry, which an update retains.
    private static EntryPrefix CreateRetainedPrefix(in EntryLookupResult lookup, in EntryMetadata metadata) =>
        new()
        {
            Type = lookup.Type,
            ContentType = ContentTypeCodec.Encode(lookup.ContentType),
            Tags = metadata.Tags.Span,
        };

    // Writes the modified value with the entry's existing metadata and expiration. If a loader created the entry, it
    // now counts as written by a caller: it is no longer reloaded in the background, nor served after it has expired.
    private WriteStatus WriteChanged(
        in CacheKey key,
        in EntryLookupResult lookup,
        in EntryMetadata metadata,
        ReadOnlyMemory<byte> value,
        in WriteOptions options,
        UncommittedEntry? uncommitted = null) =>
        writer.Write(key, CreateRetainedPrefix(lookup, metadata), value.Span, options with
        {
            Flags = lookup.Flags,
            ExpiresAt = metadata.ExpiresAt,
            TimeToIdle = metadata.TimeToIdle,
        }, uncommitted).Status;

    private WriteStatus SetExpiration(
        in PeerItem item, in EntryLookupResult lookup, in EntryMetadata metadata, in WriteOptions options)
    {
        PeerUpdateKind kind = item.Update!.Kind;
        long expiresAt = kind is PeerUpdateKind.Persist ? 0 : ExpirationPolicy.ToAbsolute(item.TimeToLive, time.Now);
        WriteOptions newOptions = options with
        {
            Flags = lookup.Flags,
            ExpiresAt = expiresAt,
            TimeToIdle = kind is PeerUpdateKind.ExpireAndIdle ? item.TimeToIdle : metadata.TimeToIdle,
        };
        if (metadata.RefreshAt == 0) return writer.Expire(item.Key, newOptions).Status;

        // An entry that is scheduled for a background refresh also stores its refresh and expiration times in its
        // prefix. Keep the refresh only if it is due before the new expiration time. Otherwise schedule it for that
        // time, at which the store removes the entry, so that the prefix keeps its length and is overwritten in place.
        bool keepsRefresh = expiresAt == 0 || metadata.RefreshAt < expiresAt;
        long staleIfError = metadata.RemoveAt == 0 ? 0 : metadata.RemoveAt - metadata.ExpiresAt;
        EntryPrefix prefix = CreateRetainedPrefix(lookup, metadata) with
        {
            RefreshAt = keepsRefresh ? metadata.RefreshAt : expiresAt,
            ExpiresAt = expiresAt,
        };
        long removeAt = keepsRefresh && expiresAt != 0
            ? ExpirationPolicy.SaturatingAdd(expiresAt, staleIfError)
            : expiresAt;
        return writer.Expire(item.Key, newOptions with { ExpiresAt = removeAt }, prefix.Encode([])).Status;
    }

    private static PeerResult CreateResult(
        PeerUpdate update,
        in EntryLookupResult lookup,
        in EntryMetadata metadata,
        long length,
        ulong version,
        ReadOnlyMemory<byte> value = default)
    {
        var resultMetadata =
            new PeerEntryMetadata(update.ChangesExpiration ? metadata.Length : length, lookup.VisibleVersion);
        ReadOnlyMemory<byte> returned = update.Kind is PeerUpdateKind.Increment ? value : default;
        if (lookup.VisibleVersion == 0)
        {
            return new PeerResult(PeerStatus.Stored, returned, Version: version) { Metadata = resultMetadata };
        }

        returned = update.ReturnsOldValue ? lookup.Value : returned;
        return new PeerResult(PeerStatus.Found, returned, lookup.Flags, version, lookup.TimeToLive)
        {
            ContentType = lookup.ContentType,
            Metadata = resultMetadata,
            Stream = lookup.Stream,
        };
    }
}
