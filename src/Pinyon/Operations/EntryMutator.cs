using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Operations;

/// <summary>
/// Applies a set, delete or update to one entry in the local store: checks the condition and deadline, and assigns the
/// version. The caller has already checked ownership and invalidated near caches.
/// </summary>
internal sealed class EntryMutator(
    EntryReader reader,
    LargeValueStore largeValues,
    EntryWriter writer,
    ExpirationPolicy times,
    HybridClock clock,
    MonotonicTime time)
{
    private readonly AtomicUpdater _updater = new(reader, largeValues, writer, times, clock, time);

    /// <summary>Applies one write to the item's key and returns the result.</summary>
    /// <param name="operation">The kind of write: a set, a delete, an update or a set with a load lease.</param>
    /// <param name="item">The key, with the value and the condition of the write.</param>
    /// <param name="notAfter">
    /// The write deadline as a clock value. If the new version would be higher, nothing is changed.
    /// </param>
    /// <param name="received">
    /// A large value that has already been received into the store, or null if the value is in the item.
    /// </param>
    public PeerResult Apply(
        PeerOperation operation, in PeerItem item, ulong notAfter, UncommittedEntry? received = null) =>
        operation switch
        {
            PeerOperation.Update => _updater.Apply(item, notAfter),
            PeerOperation.Set => item.When is Condition.Always
                ? Set(item, notAfter, received)
                : SetIf(item, notAfter, received),
            PeerOperation.Delete => Delete(item, notAfter),
            PeerOperation.SetWithLoadLease => SetWithLease(item, received),
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, "The operation is not a write."),
        };

    /// <summary>
    /// Returns the metadata that is stored in front of a value that a caller writes. It contains the item's content
    /// type and tags, and marks a negative cache entry that the caller has loaded.
    /// </summary>
    public static EntryPrefix CreatePrefix(in PeerItem item) =>
        new()
        {
            IsNegative = item.State is { IsNegative: true },
            ContentType = ContentTypeCodec.Encode(item.ContentType),
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };

    private PeerResult Set(in PeerItem item, ulong notAfter, UncommittedEntry? received)
    {
        ulong conflictingVersion = 0;
        ulong version = clock.Next();
        while (version > conflictingVersion && version <= notAfter)
        {
            WriteResult result = Write(item, new WriteOptions(version, When: Condition.IfNewer), received);
            if (result.Status is not WriteStatus.ConditionFailed) return ToResult(result.Status, version);

            // The write was refused because the stored entry has a higher version. Retry with a version above that one,
            // because a set must replace the existing entry.
            conflictingVersion = result.CurrentVersion;
            version = clock.Next(conflictingVersion);
        }

        return WriteRules.DeadlineExceeded(version);
    }

    // Stores a value that a caller computed while it held the key's load lease (the exclusive right to load the key).
    // The value gets the version that was issued with the lease, before the load started. It is therefore rejected if
    // the key has been written or invalidated since.
    private PeerResult SetWithLease(in PeerItem item, UncommittedEntry? received)
    {
        if (reader.IsSuperseded(item.ExpectedVersion, item.Key, CreatePrefix(item).Tags))
        {
            return new PeerResult(PeerStatus.NotFound);
        }

        WriteStatus status =
            Write(item, new WriteOptions(item.ExpectedVersion, When: Condition.IfNewer), received).Status;
        return status is WriteStatus.ConditionFailed
            ? new(PeerStatus.NotFound)
            : ToResult(status, item.ExpectedVersion);
    }

    // Applies a conditional set as a compare-and-set loop: check the condition, write only if the entry is unchanged,
    // and otherwise start again.
    private PeerResult SetIf(in PeerItem item, ulong notAfter, UncommittedEntry? received)
    {
        while (true)
        {
            EntryLookupResult lookup = reader.Peek(item.Key, out EntryMetadata metadata);
            if (!WriteRules.IsConditionMet(item, lookup.VisibleVersion))
            {
                return WriteRules.ConditionFailed(lookup.VisibleVersion);
            }

            WriteOptions options = WriteRules.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
            if (options.Version > notAfter) return WriteRules.DeadlineExceeded(options.Version);
            if (reader.WasInvalidatedSince(item.Key, lookup, metadata)) continue;

            WriteResult result = Write(item, options, received);
            if (result.Status is not WriteStatus.ConditionFailed) return ToResult(result.Status, options.Version);
        }
    }

    private PeerResult Delete(in PeerItem item, ulong notAfter)
    {
        while (true)
        {
            EntryLookupResult lookup = reader.Peek(item.Key, out _);
            if (!WriteRules.IsConditionMet(item, lookup.VisibleVersion))
            {
                return WriteRules.ConditionFailed(lookup.VisibleVersion);
            }

            WriteOptions options = WriteRules.CompareAndSet(lookup.Version, clock.Next(lookup.Version)) with
            {
                ExpiresAt = time.Now + ExpirationPolicy.TombstoneLifetime,
            };
            if (options.Version > notAfter) return WriteRules.DeadlineExceeded(options.Version);

            WriteStatus status = writer.Remove(item.Key, options).Status;
            if (status == (lookup.Version == 0 ? WriteStatus.NotFound : WriteStatus.Removed))
            {
                PeerStatus outcome = lookup.VisibleVersion == 0 ? PeerStatus.NotFound : PeerStatus.Found;
                return new PeerResult(outcome, Version: options.Version);
            }
        }
    }

    private WriteResult Write(in PeerItem item, in WriteOptions options, UncommittedEntry? received) =>
        writer.Write(
            item.Key,
            CreatePrefix(item),
            item.Value.Span,
            options with
            {
                Flags = item.Flags,
                ExpiresAt = ExpirationPolicy.ToAbsolute(times.GetTimeToLive(item.TimeToLive), time.Now),
                TimeToIdle = times.GetTimeToIdle(item.TimeToIdle),
            },
            received);

    private static PeerResult ToResult(WriteStatus status, ulong version) => status is WriteStatus.Stored
        ? new PeerResult(PeerStatus.Stored, Version: version)
        : new PeerResult(PeerStatus.TooLarge);
}
