using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Store;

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
    /// <summary>Changes parts of entries, for atomic updates and procedures.</summary>
    public EntryEditor Editor { get; } = new(reader, largeValues, writer, times, time);

    /// <summary>Returns whether a lease holder's value is <see cref="EntryPrefix.IsProvisional"/>.</summary>
    public Func<CacheKey, bool> IsLoadProvisional { private get; init; } = static _ => false;

    private AtomicUpdater Updater => field ??= new(Editor, clock, time);

    /// <summary>Applies a set, a delete, an update or a set with a load lease, and returns the result.</summary>
    public PeerResult Apply(in KeyWrite write)
    {
        // A switch expression would copy the large result of each branch.
        switch (write.Operation)
        {
            case PeerOperation.Update:
                return Updater.Apply(write.Item, write.NotAfter);
            case PeerOperation.Set when IsSuperseded(write.Item):
                return new PeerResult(PeerStatus.ConditionFailed);
            case PeerOperation.Set when write.Item.When is Condition.Always:
                return Set(write);
            case PeerOperation.Set:
                return SetIf(write);
            case PeerOperation.Delete:
                return Delete(write.Item, write.NotAfter);
            case PeerOperation.SetWithLoadLease:
                return SetWithLease(write);
            default:
                throw new ArgumentOutOfRangeException(nameof(write), write.Operation, "The operation is not a write.");
        }
    }

    /// <summary>
    /// Returns the metadata that is stored in front of a value that a caller writes. It contains the item's data type,
    /// content type, tags and reload times, and marks a negative cache entry that the caller has loaded.
    /// </summary>
    public static EntryPrefix CreatePrefix(in PeerItem item, ReloadTimes? reload = null) =>
        new()
        {
            Type = item.Type,
            IsNegative = item.Detail is LoadLeaseWrite { IsNegative: true },
            RefreshAt = reload?.RefreshAt ?? 0,
            ExpiresAt = reload?.ExpiresAt ?? 0,
            ContentType = ContentTypeCodec.Encode(item.ContentType),
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };

    /// <summary>Returns the times for a value that is stored now, or null if the item has no reload policy.</summary>
    public ReloadTimes? GetReloadTimes(in PeerItem item) =>
        item.Detail is LoadLeaseWrite leased && leased.Reload != default
            ? leased.Reload.GetTimes(times.GetTimeToLive(item.TimeToLive), time.Now)
            : null;

    private bool IsSuperseded(in PeerItem item) =>
        item.Detail is ComputationStart start && reader.IsSuperseded(start.Version, item.Key, CreatePrefix(item).Tags);

    private PeerResult Set(in KeyWrite write)
    {
        ulong conflictingVersion = 0;
        ulong version = clock.Next();
        while (version > conflictingVersion && version <= write.NotAfter)
        {
            WriteResult result = Write(write, new WriteOptions(version, When: Condition.IfNewer));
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
    private PeerResult SetWithLease(in KeyWrite write)
    {
        ref readonly PeerItem item = ref write.Item;
        ulong token = ((LoadLeaseWrite)item.Detail!).Token;
        if (reader.IsSuperseded(token, item.Key, CreatePrefix(item).Tags)) return new PeerResult(PeerStatus.NotFound);

        WriteStatus status = Write(write, new WriteOptions(token, When: Condition.IfNewer)).Status;
        return status is WriteStatus.ConditionFailed ? new(PeerStatus.NotFound) : ToResult(status, token);
    }

    // Applies a conditional set as a compare-and-set loop: check the condition, write only if the entry is unchanged,
    // and otherwise start again.
    private PeerResult SetIf(in KeyWrite write)
    {
        ref readonly PeerItem item = ref write.Item;
        while (true)
        {
            EntryLookupResult lookup = reader.Peek(item.Key, out EntryMetadata metadata);
            if (!WriteRules.IsConditionMet(item, lookup.VisibleVersion))
            {
                return WriteRules.ConditionFailed(lookup.VisibleVersion);
            }

            WriteOptions options = EntryEditor.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
            if (Editor.IsTooLate(options.Version, write.NotAfter)) return WriteRules.DeadlineExceeded(options.Version);
            if (reader.WasInvalidatedSince(item.Key, lookup, metadata)) continue;

            WriteResult result = Write(write, options);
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

            WriteOptions options = EntryEditor.CompareAndSet(lookup.Version, clock.Next(lookup.Version));
            if (options.Version > notAfter) return WriteRules.DeadlineExceeded(options.Version);

            WriteStatus status = Editor.Remove(item.Key, options);
            if (status == (lookup.Version == 0 ? WriteStatus.NotFound : WriteStatus.Removed))
            {
                PeerStatus outcome = lookup.VisibleVersion == 0 ? PeerStatus.NotFound : PeerStatus.Removed;
                return new PeerResult(outcome, Version: options.Version);
            }
        }
    }

    private WriteResult Write(in KeyWrite write, in WriteOptions options)
    {
        ref readonly PeerItem item = ref write.Item;
        long timeToLive = times.GetTimeToLive(item.TimeToLive);
        long expiresAt = timeToLive == 0 ? 0 : TimeMath.ToAbsolute(timeToLive, time.Now);
        ReloadTimes? reload = write.ReceivedTimes ?? GetReloadTimes(item);
        WriteOptions completeOptions = options with
        {
            Flags = item.Flags,
            ExpiresAt = reload?.RemoveAt ?? expiresAt,
            TimeToIdle = times.GetTimeToIdle(item.TimeToIdle),
        };
        EntryPrefix prefix = CreatePrefix(item, reload);

        // A large value has been received together with its prefix.
        bool isSmallLoad = write.Operation is PeerOperation.SetWithLoadLease && write.Received is null;
        if (isSmallLoad && IsLoadProvisional(item.Key)) prefix = prefix with { IsProvisional = true };
        return writer.Write(item.Key, prefix, write.Value, completeOptions, write.Received);
    }

    private static PeerResult ToResult(WriteStatus status, ulong version)
    {
        if (status is not WriteStatus.Stored) return WriteRules.Refused(status);
        return new PeerResult(PeerStatus.Stored, Version: version);
    }
}
