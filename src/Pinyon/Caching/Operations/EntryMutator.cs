using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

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
    /// <remarks>It can be so only in a group with replicas, and only if it has at most 64 KB.</remarks>
    public Func<CacheKey, bool> IsLoadProvisional { private get; init; } = static _ => false;

    private AtomicUpdater Updater => field ??= new(Editor, clock, time);

    /// <summary>Applies a set, a delete, an update or a set with a load lease.</summary>
    public void Apply(ref KeyWrite write)
    {
        bool isUnconditional = write.Operation is PeerOperation.Set && write.Item.When is Condition.Always;
        if (isUnconditional && (write.Item.Detail is null || !IsSuperseded(write.Item))) Set(ref write);
        else ApplyConditional(ref write);
    }

    /// <summary>
    /// Returns the metadata that is stored in front of a value that a caller writes. It contains the item's data type,
    /// content type, tags and reload times, and marks a negative cache entry that the caller has loaded.
    /// </summary>
    public static EntryPrefix CreatePrefix(in PeerItem item, ReloadTimes? reload = null)
    {
        var prefix = new EntryPrefix
        {
            Type = item.Type,
            IsNegative = item.Detail is LoadLeaseWrite { IsNegative: true },
            ContentType = ContentTypeCodec.Encode(item.ContentType),
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };
        return reload is null ? prefix : prefix.With(reload);
    }

    /// <summary>Returns the times for a value that is stored now, or null if it has no reload policy.</summary>
    /// <param name="operation">The write.</param>
    /// <param name="item">The metadata of the value.</param>
    /// <param name="timeToLive">The time to live in milliseconds, or 0 for the group's default.</param>
    public ReloadTimes? GetReloadTimes(PeerOperation operation, in PeerItem item, long timeToLive)
    {
        ReloadPolicy policy = item.Detail is LoadLeaseWrite leased ? leased.Reload : default;

        // An import requires an absent key. Any other condition makes a set an update.
        bool isSetOfString = operation is PeerOperation.Set
            && item is { Type: EntryType.String, When: Condition.Always or Condition.IfAbsent };
        if (isSetOfString && times.ReloadsSets) policy = times.GetReloadPolicyOfSet();
        return policy == default ? null : policy.GetTimes(times.GetTimeToLive(timeToLive), time.Now);
    }

    // Applies a write that depends on the existing entry.
    private void ApplyConditional(ref KeyWrite write) => write.Result = write.Operation switch
    {
        PeerOperation.Update => Updater.Apply(write.Item, write.NotAfter),
        PeerOperation.Set => IsSuperseded(write.Item) ? WriteRules.ConditionFailed(0) : SetIf(write),
        PeerOperation.Delete => Delete(ref write),
        PeerOperation.SetWithLoadLease => SetWithLease(write),
        _ => throw new ArgumentOutOfRangeException(nameof(write), write.Operation, "The operation is not a write."),
    };

    private bool IsSuperseded(in PeerItem item) =>
        item.Detail is ComputationStart start && reader.IsSuperseded(start.Version, item.Key, CreatePrefix(item).Tags);

    private void Set(ref KeyWrite write)
    {
        ulong conflictingVersion = 0;
        ulong version = clock.Next();
        while (version > conflictingVersion && version <= write.NotAfter)
        {
            WriteResult written = Write(write, new WriteOptions(version, When: Condition.IfNewer));
            if (written.Status is not WriteStatus.ConditionFailed)
            {
                write.Status = WriteRules.ToStatus(written.Status);
                write.Version = written.Status is WriteStatus.Stored ? version : 0;
                return;
            }

            // The write was refused because the stored entry has a higher version. Retry with a version above that one,
            // because a set must replace the existing entry.
            conflictingVersion = written.CurrentVersion;
            version = clock.Next(conflictingVersion);
        }

        write.Result = WriteRules.DeadlineExceeded(version);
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
            EntryHeader entry = reader.Peek(item.Key, out EntryAttributes attributes);
            if (!WriteRules.IsConditionMet(item, entry)) return WriteRules.ConditionFailed(entry.VisibleVersion);

            WriteOptions options = EntryEditor.CompareAndSet(entry.Version, clock.Next(entry.Version));
            if (Editor.IsTooLate(options.Version, write.NotAfter)) return WriteRules.DeadlineExceeded(options.Version);
            if (reader.WasInvalidatedSince(item.Key, entry, attributes.Tags.Span)) continue;

            WriteResult result = Write(write, options);
            if (result.Status is not WriteStatus.ConditionFailed) return ToResult(result.Status, options.Version);
        }
    }

    private PeerResult Delete(ref KeyWrite write)
    {
        ref readonly PeerItem item = ref write.Item;
        while (true)
        {
            EntryHeader entry = reader.Peek(item.Key);
            if (!WriteRules.IsConditionMet(item, entry)) return WriteRules.ConditionFailed(entry.VisibleVersion);

            WriteOptions options = EntryEditor.CompareAndSet(entry.Version, clock.Next(entry.Version));
            if (options.Version > write.NotAfter) return WriteRules.DeadlineExceeded(options.Version);

            // A soft purge that cannot keep the value is a delete.
            write.KeepsValue = write.KeepsValue && !Editor.IsTooLate(options.Version, write.NotAfter)
                && Editor.TryPurge(item.Key, options);
            WriteStatus expected = entry.Version == 0 ? WriteStatus.NotFound : WriteStatus.Removed;
            if (!write.KeepsValue && Editor.Remove(item.Key, options) != expected) continue;

            bool wasServed = entry.VisibleVersion != 0
                || entry.CacheStatus.Kind is CacheStatusKind.StaleWhileRevalidate;
            return new PeerResult(wasServed ? PeerStatus.Removed : PeerStatus.NotFound, Version: options.Version);
        }
    }

    private WriteResult Write(in KeyWrite write, in WriteOptions options)
    {
        ref readonly PeerItem item = ref write.Item;
        long now = reader.KeyLocks.GetTime(write.Key.Hash);
        WriteOptions completeOptions = options with
        {
            Flags = item.Flags,
            ExpiresAt = TimeMath.ToAbsolute(times.GetTimeToLive(write.TimeToLive), now),
            TimeToIdle = times.GetTimeToIdle(item.TimeToIdle),
        };
        bool mayBeReloaded = write.Operation is PeerOperation.SetWithLoadLease || times.ReloadsSets;
        if (mayBeReloaded || write.Received?.ReloadTimes is not null)
        {
            return WriteReloadable(write, completeOptions, now);
        }

        bool needsPrefix = item.Type is not EntryType.String || item.ContentType is not null || !item.Tags.IsDefault;
        EntryPrefix prefix = needsPrefix ? CreatePrefix(item) : default;
        return writer.Write(write.Key, prefix, write.Value, completeOptions, now, write.Received?.Entry);
    }

    private WriteResult WriteReloadable(in KeyWrite write, WriteOptions options, long now)
    {
        // A large value has been received together with its prefix, which can no longer change.
        bool hasPrefix = write.Received is not null;
        ReloadTimes? reload = hasPrefix
            ? write.Received!.ReloadTimes
            : GetReloadTimes(write.Operation, write.Item, write.TimeToLive);
        options = options with { ExpiresAt = reload?.RemoveAt ?? options.ExpiresAt };
        EntryPrefix prefix = CreatePrefix(write.Item, reload);

        bool isLoad = write.Operation is PeerOperation.SetWithLoadLease;
        if (isLoad && !hasPrefix && IsLoadProvisional(write.Item.Key)) prefix = prefix with { IsProvisional = true };
        return writer.Write(write.Key, prefix, write.Value, options, now, write.Received?.Entry);
    }

    private static PeerResult ToResult(WriteStatus status, ulong version) =>
        new(WriteRules.ToStatus(status), Version: status is WriteStatus.Stored ? version : 0);
}
