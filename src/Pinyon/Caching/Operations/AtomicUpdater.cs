using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>Applies increments and changes of expiration atomically to entries in the local store.</summary>
internal sealed class AtomicUpdater(EntryEditor entries, HybridClock clock, MonotonicTime time)
{
    // An update is a compare-and-set loop. It runs at the owner, so a retry needs no network round trip:
    //
    //   1  read the entry           version 7, "41"
    //   2  validate and compute     stop if the entry is missing, is not a number, would overflow, and so on
    //   3  assign a version         9, which is above 7; stop if it is past the write's deadline
    //   4  write if still at 7      start again if the entry expired, or was evicted or invalidated, in between
    //
    // As in every conditional write, a stale or invalidated entry or a cached "not found" counts as absent.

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
            // A value that is too long for a number is returned as empty, which is not a number either.
            var buffer = new EntryBuffer(ValueTransforms.MaxNumberLength);
            EntryHeader entry;
            if (item.Update!.ChangesExpiration) entries.Reader.Peek(item.Key, ref buffer, out entry);
            else entries.Reader.Read(item.Key, ref buffer, out entry);
            if (TryApply(item, entry, buffer, notAfter) is { } result) return result;
        }
    }

    // Runs steps 2 to 4, and returns null if the update must start again.
    private PeerResult? TryApply(in PeerItem item, in EntryHeader entry, in EntryBuffer buffer, ulong notAfter)
    {
        if (CheckPreconditions(item, entry) is { } rejection) return rejection;
        ReadOnlyMemory<byte> sum = default;
        if (item.Update!.Kind is PeerUpdateKind.Increment)
        {
            ReadOnlyMemory<byte>? old = entry.VisibleVersion == 0 ? default(ReadOnlyMemory<byte>?) : buffer.Value;
            PeerStatus? failure = ValueTransforms.TryIncrement(item, old, out sum);
            if (failure is { } status) return new PeerResult(status, Version: entry.VisibleVersion);
        }

        WriteOptions options = EntryEditor.CompareAndSet(entry.Version, clock.Next(entry.Version));
        if (entries.IsTooLate(options.Version, notAfter)) return WriteRules.DeadlineExceeded(options.Version);
        if (entries.Reader.WasInvalidatedSince(item.Key, entry, buffer.Prefix.Tags)) return null;

        PeerStatus success = entry.VisibleVersion == 0 ? PeerStatus.Stored : PeerStatus.Updated;
        return Write(item, entry, buffer, sum.Span, options) switch
        {
            WriteStatus.Stored => new PeerResult(success, sum, Version: options.Version),
            WriteStatus.ConditionFailed or WriteStatus.NotFound => null,
            var refusal => new PeerResult(WriteRules.ToStatus(refusal)),
        };
    }

    private static PeerResult? CheckPreconditions(in PeerItem item, in EntryHeader entry)
    {
        PeerUpdate update = item.Update!;
        bool exists = entry.VisibleVersion != 0;
        if (!WriteRules.IsConditionMet(item, entry))
        {
            return WriteRules.ConditionFailed(entry.VisibleVersion);
        }

        if (exists && entry.Type is not EntryType.String && !update.ChangesExpiration)
        {
            return new PeerResult(PeerStatus.WrongType);
        }

        return !exists && update.ChangesExpiration ? new PeerResult(PeerStatus.NotFound) : null;
    }

    private WriteStatus Write(
        in PeerItem item, in EntryHeader entry, in EntryBuffer buffer, ReadOnlySpan<byte> sum, in WriteOptions options)
    {
        if (item.Update!.ChangesExpiration)
        {
            return entries.SetExpiration(item.Key, entry, WithExpiration(item, entry, options));
        }

        bool isNew = entry.VisibleVersion == 0;
        EntryAttributes attributes = isNew ? CreateAttributes(item) : EntryAttributes.Of(entry, buffer);
        return entries.Write(item.Key, sum, attributes, options).Status;
    }

    private EntryAttributes CreateAttributes(in PeerItem item) =>
        entries.CreateAttributes(time.Now, item.TimeToLive, item.TimeToIdle) with
        {
            Flags = item.Flags,
            Type = item.Type,
            ContentType = item.ContentType,
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };

    private WriteOptions WithExpiration(in PeerItem item, in EntryHeader entry, in WriteOptions options)
    {
        PeerUpdateKind kind = item.Update!.Kind;
        long expiresAt = TimeMath.ToAbsolute(item.TimeToLive, time.Now);
        return options with
        {
            ExpiresAt = kind is PeerUpdateKind.Idle ? entry.ExpiresAt : expiresAt,
            TimeToIdle = kind is PeerUpdateKind.Expire ? entry.TimeToIdle : item.TimeToIdle,
        };
    }
}
