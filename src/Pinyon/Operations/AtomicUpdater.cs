using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Timing;
using Pinyon.Transactions;

namespace Pinyon.Operations;

/// <summary>
/// Applies atomic read-modify-write operations, such as increment, append and expire, to entries in the local store.
/// </summary>
internal sealed class AtomicUpdater(
    EntryEditor entries, LargeValueReader largeValues, HybridClock clock, MonotonicTime time)
{
    // An update is a compare-and-set loop. It runs at the owner, so a retry needs no network round trip:
    //
    //   1  read the entry           version 7, "41"
    //   2  validate and compute     stop if the entry is missing, is not a number, would be too large, and so on
    //   3  assign a version         9, which is above 7; stop if it is past the write's deadline
    //   4  write if still at 7      start again if the entry expired, or was evicted or invalidated, in between
    //
    // A large previous value that the update returns is pinned in the store until it has been read, not copied. As in
    // every conditional write, an entry that is stale, invalidated or a cached "not found" counts as absent.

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
        while (TryLookup(item, out EntryLookupResult lookup, out EntryMetadata metadata))
        {
            PeerResult? result = TryApply(item, lookup, metadata, notAfter);
            if (result?.Stream is null) lookup.Stream?.Dispose();
            if (result is { } final) return final;
        }

        return new PeerResult(PeerStatus.Busy);
    }

    /// <summary>Reads the entry's metadata, and its value if the update returns it or computes with it.</summary>
    /// <returns>
    /// False if the update must return a large previous value, but the store's limit on pinned memory is reached.
    /// </returns>
    private bool TryLookup(in PeerItem item, out EntryLookupResult lookup, out EntryMetadata metadata)
    {
        EntryReader reader = entries.Reader;
        metadata = default;
        if (item.Update!.ReturnsOldValue)
        {
            lookup = reader.Lookup(item.Key, PeerResult.MaxInlineValueLength);
            return lookup.State is not EntryState.TooLarge || largeValues.TryOpenPinned(item.Key, out lookup);
        }

        lookup = item.Update switch
        {
            { ChangesExpiration: true } => reader.Peek(item.Key, out metadata),
            // A longer value is returned as empty, which is not a number either.
            { Kind: PeerUpdateKind.Increment } =>
                reader.Lookup(item.Key, ValueTransforms.MaxNumberLength, out metadata),
            _ => reader.Touch(item.Key, out metadata),
        };
        return true;
    }

    // Runs steps 2 to 4, and returns null if the update must start again.
    private PeerResult? TryApply(
        in PeerItem item, in EntryLookupResult lookup, in EntryMetadata metadata, ulong notAfter)
    {
        if (CheckPreconditions(item, lookup, metadata) is { } rejection) return rejection;
        ReadOnlyMemory<byte> value = item.Value;
        if (item.Update!.Kind is PeerUpdateKind.Increment)
        {
            ReadOnlyMemory<byte>? old = lookup.VisibleVersion == 0 ? default(ReadOnlyMemory<byte>?) : lookup.Value;
            PeerStatus? failure = ValueTransforms.TryIncrement(item, old, out value);
            if (failure is { } status) return new PeerResult(status, Version: lookup.VisibleVersion);
        }

        WriteOptions options = EntryEditor.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
        if (options.Version > notAfter) return WriteRules.DeadlineExceeded(options.Version);
        if (entries.Reader.WasInvalidatedSince(item.Key, lookup, metadata)) return null;

        return Write(item, lookup, metadata, value.Span, options, out long length) switch
        {
            WriteStatus.Stored or WriteStatus.Removed =>
                CreateResult(item.Update, lookup, metadata, length, options.Version, value),
            WriteStatus.ConditionFailed or WriteStatus.NotFound => null,
            var refusal => WriteRules.Refused(refusal),
        };
    }

    private static PeerResult? CheckPreconditions(
        in PeerItem item, in EntryLookupResult lookup, in EntryMetadata metadata)
    {
        PeerUpdate update = item.Update!;
        bool exists = lookup.VisibleVersion != 0;
        if (!WriteRules.IsConditionMet(item, lookup.VisibleVersion))
        {
            return WriteRules.ConditionFailed(lookup.VisibleVersion);
        }

        if (exists && lookup.Type is not EntryType.String && !update.ChangesExpiration)
        {
            return new PeerResult(PeerStatus.WrongType);
        }

        if (!exists && update.NeedsEntry) return new PeerResult(PeerStatus.NotFound);
        return update.Has(UpdateTraits.RemovesTimeToLive) && metadata.ExpiresAt == 0
            ? WriteRules.ConditionFailed(lookup.VisibleVersion)
            : null;
    }

    private WriteStatus Write(
        in PeerItem item,
        in EntryLookupResult lookup,
        in EntryMetadata metadata,
        ReadOnlySpan<byte> value,
        in WriteOptions options,
        out long length)
    {
        PeerUpdate update = item.Update!;
        length = value.Length;
        if (update.Has(UpdateTraits.Removes)) return entries.Remove(item.Key, options);
        if (update.ChangesExpiration)
        {
            return entries.SetExpiration(item.Key, lookup, metadata, WithExpiration(item, metadata, options));
        }

        bool isNew = lookup.VisibleVersion == 0 || update.ReturnsOldValue;
        EntryAttributes attributes = isNew ? CreateAttributes(item) : EntryAttributes.Of(lookup, metadata);
        if (update.Kind is PeerUpdateKind.Increment || update.ReturnsOldValue)
        {
            return entries.Write(item.Key, value, attributes, options).Status;
        }

        long oldLength = isNew ? 0 : metadata.Length;
        long offset = update.Has(UpdateTraits.HasOffset) ? update.Amount : oldLength;
        length = Math.Max(oldLength, offset + value.Length);
        return entries.WriteRange(item.Key, lookup.VisibleVersion, metadata, offset, value, attributes, options);
    }

    private EntryAttributes CreateAttributes(in PeerItem item) =>
        entries.CreateAttributes(time.Now, item.TimeToLive, item.TimeToIdle) with
        {
            Flags = item.Flags,
            Type = item.Type,
            ContentType = item.ContentType,
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };

    private WriteOptions WithExpiration(in PeerItem item, in EntryMetadata metadata, in WriteOptions options)
    {
        PeerUpdate update = item.Update!;
        long expiresAt = update.Has(UpdateTraits.RemovesTimeToLive) ? 0 : metadata.ExpiresAt;
        if (update.Has(UpdateTraits.SetsTimeToLive)) expiresAt = ExpirationPolicy.ToAbsolute(item.TimeToLive, time.Now);
        return options with
        {
            ExpiresAt = expiresAt,
            TimeToIdle = update.Has(UpdateTraits.SetsTimeToIdle) ? item.TimeToIdle : metadata.TimeToIdle,
        };
    }

    private static PeerResult CreateResult(
        PeerUpdate update,
        in EntryLookupResult lookup,
        in EntryMetadata metadata,
        long length,
        ulong version,
        ReadOnlyMemory<byte> value)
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
