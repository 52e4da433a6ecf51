using Pinyon.Entries;
using Pinyon.Entries.Loans;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>
/// Applies atomic read-modify-write operations, such as increment, append and expire, to entries in the local store.
/// </summary>
internal sealed class EntryUpdates(
    EntryReader reader,
    LongValues longValues,
    EntryWriter writer,
    EntryTimes times,
    HybridClock clock,
    MonotonicTime time)
{
    // An update is a compare-and-set loop. It runs at the owner, so a retry needs no network round trip:
    //
    //   1  read the entry           version 7, "41"
    //   2  validate and compute     stop if the entry is missing, is not a number, would be too large, and so on
    //   3  assign a version         9, which is above 7; stop if it is past the write's deadline
    //   4  write if still at 7      start again if another write came in between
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
            // 1. Read the current entry. An append or set-range on a large value takes a separate path that does not
            //    copy it.
            if (ChangeInStore(item, notAfter) is { } changed) return changed;
            if (!TryLook(item, out EntryLook look, out KeptEntry kept)) return new PeerResult(PeerStatus.Busy);

            // 2. Check the preconditions and compute the new value.
            if (Refuse(item, look, kept) is { } refusal) return refusal;
            ReadOnlyMemory<byte>? old = look.VisibleVersion == 0 ? default(ReadOnlyMemory<byte>?) : look.Value;
            PeerStatus? fault = ValueChanges.TryCompute(
                item, old, writer.LongestValue, out ReadOnlyMemory<byte> value);
            if (fault is { } status) return new PeerResult(status, Version: look.VisibleVersion);

            // 3. Assign a version above the current one, and reject the update if that version is past the deadline.
            WriteOptions options = WriteRules.Against(look.Version, clock.Next(look.Version));
            if (options.Version > notAfter)
            {
                look.Stream?.Dispose();
                return WriteRules.Late(options.Version);
            }

            // 4. Write only if the entry is unchanged since step 1. Otherwise start again.
            switch (Write(item, look, kept, value, options))
            {
                case WriteStatus.Stored or WriteStatus.Removed:
                    return Done(item.Update!, look, kept, value.Length, options.Version, value);
                case WriteStatus.TooLarge:
                    look.Stream?.Dispose();
                    return new PeerResult(PeerStatus.TooLarge);
            }

            look.Stream?.Dispose();
        }
    }

    // Applies an append or set-range to a large value inside the store, without copying the value to the managed heap.
    // Returns null to fall back to the general path: if the value is small, if the old and the new value do not both
    // fit, or if another write came in between.
    private PeerResult? ChangeInStore(in PeerItem item, ulong notAfter)
    {
        PeerUpdate update = item.Update!;
        if (update.Kind is not (PeerUpdateKind.Append or PeerUpdateKind.SetRange)) return null;

        EntryLook look = reader.Peek(item.Key, out KeptEntry kept);
        bool isThere = look.VisibleVersion != 0;
        long oldLength = isThere ? kept.Length : 0;
        long offset = update.Kind is PeerUpdateKind.Append ? oldLength : update.Amount;
        long length = Math.Max(oldLength, offset + item.Value.Length);
        bool isOrdinary = length > PeerResult.LongestInMemory && offset <= writer.LongestValue - item.Value.Length
            && WriteRules.Holds(item, look.VisibleVersion);
        if (!isOrdinary) return null;

        WriteOptions options = WriteRules.Against(look.Version, clock.Next(look.Version));
        if (options.Version > notAfter) return WriteRules.Late(options.Version);

        EntryPrefix prefix = isThere ? new EntryPrefix { Tags = kept.Tags.Span } : GroupEntries.PrefixOf(item);
        byte[] before = prefix.IsNeeded ? prefix.Before([]) : [];
        if (longValues.TryChange(item.Key, look.VisibleVersion, before, offset, item.Value.Span) is not { } draft)
        {
            return null;
        }

        try
        {
            WriteStatus status = isThere
                ? WriteChanged(item.Key, look, kept, default, options, draft)
                : WriteNew(item, default, options, draft);
            return status is WriteStatus.Stored ? Done(update, look, kept, length, options.Version) : null;
        }
        finally
        {
            longValues.Writes.End(draft);
        }
    }

    /// <summary>
    /// Reads the parts of the entry that the update needs: the metadata, and the value unless only the expiration
    /// changes.
    /// </summary>
    /// <returns>
    /// False if the update must return a large previous value, but the store's limit on pinned memory is reached.
    /// </returns>
    private bool TryLook(in PeerItem item, out EntryLook look, out KeptEntry kept)
    {
        kept = default;
        if (item.Update!.ReturnsOldValue)
        {
            look = reader.Look(item.Key, PeerResult.LongestInMemory);
            return look.State is not EntryState.TooLong || longValues.Reads.TryOpen(item.Key, out look);
        }

        look = item.Update.ChangesTimes ? reader.Peek(item.Key, out kept) : reader.Look(item.Key, out kept);
        return true;
    }

    private static PeerResult? Refuse(in PeerItem item, in EntryLook look, in KeptEntry kept)
    {
        PeerUpdate update = item.Update!;
        bool isThere = look.VisibleVersion != 0;
        if (!WriteRules.Holds(item, look.VisibleVersion))
        {
            look.Stream?.Dispose();
            return WriteRules.Failed(look.VisibleVersion);
        }

        if (!isThere && update.NeedsEntry) return new PeerResult(PeerStatus.NotFound);
        return update.Kind is PeerUpdateKind.Persist && kept.ExpiresAt == 0
            ? WriteRules.Failed(look.VisibleVersion)
            : null;
    }

    private WriteStatus Write(
        in PeerItem item,
        in EntryLook look,
        in KeptEntry kept,
        ReadOnlyMemory<byte> value,
        in WriteOptions options)
    {
        switch (item.Update!.Kind)
        {
            case PeerUpdateKind.GetAndRemove:
                long forgottenAt = time.Now + EntryTimes.TombstoneLife;
                return writer.Remove(item.Key, options with { ExpiresAt = forgottenAt }).Status;
            case PeerUpdateKind.Expire or PeerUpdateKind.ExpireAndIdle or PeerUpdateKind.Persist:
                return Retime(item, look, kept, options);
            case PeerUpdateKind.GetAndSet:
                return WriteNew(item, value, options);
            default:
                return look.VisibleVersion == 0
                    ? WriteNew(item, value, options)
                    : WriteChanged(item.Key, look, kept, value, options);
        }
    }

    private WriteStatus WriteNew(
        in PeerItem item, ReadOnlyMemory<byte> value, in WriteOptions options, EntryDraft? draft = null)
    {
        return writer.Write(item.Key, GroupEntries.PrefixOf(item), value.Span, options with
        {
            Flags = item.Flags,
            ExpiresAt = EntryTimes.At(times.TimeToLive(item.TimeToLive), time.Now),
            Idle = times.TimeToIdle(item.TimeToIdle),
        }, draft).Status;
    }

    // Writes the modified value with the entry's existing flags, tags and expiration. A loaded entry becomes an
    // ordinary written entry: it is no longer refreshed, and loses its stale-if-error period.
    private WriteStatus WriteChanged(
        in CacheKey key,
        in EntryLook look,
        in KeptEntry kept,
        ReadOnlyMemory<byte> value,
        in WriteOptions options,
        EntryDraft? draft = null) =>
        writer.Write(key, new EntryPrefix { Tags = kept.Tags.Span }, value.Span, options with
        {
            Flags = look.Flags,
            ExpiresAt = kept.ExpiresAt,
            Idle = kept.Idle,
        }, draft).Status;

    private WriteStatus Retime(in PeerItem item, in EntryLook look, in KeptEntry kept, in WriteOptions options)
    {
        PeerUpdateKind kind = item.Update!.Kind;
        long expiresAt = kind is PeerUpdateKind.Persist ? 0 : EntryTimes.At(item.TimeToLive, time.Now);
        WriteOptions retimed = options with
        {
            Flags = look.Flags,
            ExpiresAt = expiresAt,
            Idle = kind is PeerUpdateKind.ExpireAndIdle ? item.TimeToIdle : kept.Idle,
        };
        if (kept.RefreshAt == 0) return writer.Expire(item.Key, retimed).Status;

        // A loaded entry stores its refresh and expiration times in its prefix, so the whole entry must be rewritten.
        // The refresh stays scheduled only if it is due before the new expiration time.
        byte[]? stored = reader.ReadStored(item.Key, out EntryInfo info);
        if (stored is null || info.Version != look.Version) return WriteStatus.ConditionFailed;
        bool isRefreshed = expiresAt == 0 || kept.RefreshAt < expiresAt;
        long grace = kept.EndsAt == 0 ? 0 : kept.EndsAt - kept.ExpiresAt;
        var prefix = new EntryPrefix
        {
            RefreshAt = isRefreshed ? kept.RefreshAt : 0,
            ExpiresAt = isRefreshed ? expiresAt : 0,
            Tags = kept.Tags.Span,
        };
        return writer.Write(item.Key, prefix, stored.AsSpan(EntryPrefix.Read(stored).Length), retimed with
        {
            ExpiresAt = isRefreshed && expiresAt != 0 ? EntryTimes.SaturatingAdd(expiresAt, grace) : expiresAt,
        }).Status;
    }

    private static PeerResult Done(
        PeerUpdate update,
        in EntryLook look,
        in KeptEntry kept,
        long length,
        ulong version,
        ReadOnlyMemory<byte> value = default)
    {
        var facts = new PeerFacts(update.ChangesTimes ? kept.Length : length, look.VisibleVersion);
        ReadOnlyMemory<byte> returned = update.Kind is PeerUpdateKind.Increment ? value : default;
        if (look.VisibleVersion == 0)
        {
            return new PeerResult(PeerStatus.Stored, returned, Version: version) { Facts = facts };
        }

        returned = update.ReturnsOldValue ? look.Value : returned;
        return new PeerResult(PeerStatus.Found, returned, look.Flags, version, look.TimeToLive)
        {
            Facts = facts,
            Stream = look.Stream,
        };
    }
}
