using System.Text;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Replication;

/// <summary>
/// Converts between one group's stored entries and replication messages: reads an entry's state on the sender, and
/// merges it by version on the receiver.
/// </summary>
internal sealed class ReplicaStore(
    EntryReader reader,
    LargeValueReader largeValueReader,
    EntryWriter writer,
    InvalidationWatermarks watermarks,
    HybridClock clock,
    MonotonicTime time)
{
    // Replication is state-based. The owner sends the entry as it is at the time of sending, not the caller's
    // operation. States can arrive twice, late or out of order, and the highest version wins (see MergeRule):
    //
    //   owner                                       replica
    //   x = 1, version 7   ──────────┐
    //   x = 2, version 9   ──────────┼───────────►  stores version 9
    //                                └───────────►  rejects version 7 and reports 9, which the owner already has
    //
    // If the replica reports a version that the owner does not have, another member with a faster clock wrote it, and
    // that version would win after a failover. The owner therefore reissues its entry with a higher version, and sends
    // it again.
    //
    // When the receiver evicts a tombstone early, it remembers only the version, as its tombstone watermark. It would
    // then have to reject all older entries, including those that were never removed. To avoid that, each entry carries
    // the time at which the sender read it. If that time is above the watermark, the entry still existed after all the
    // forgotten removals, so it is accepted. Otherwise the sender reads the entry again and resends it.

    private const ulong MissingCopyVersion = 1;

    private static readonly TimeSpan MaxReplicationDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Remembers the keys that were dropped after an outage.</summary>
    public GroupAnalyzer? Analyzer { get; init; }

    /// <summary>Counts the entries that this node could not store.</summary>
    public UnstoredCopyCounter? UnstoredCopies { get; init; }

    /// <summary>
    /// Returns whether this node is draining a slot, so that only the slot's owner may accept its entries.
    /// </summary>
    public Func<int, bool> IsDraining { get; init; } = static _ => false;

    /// <summary>
    /// Receives the slot of an unevictable entry that does not fit, and returns whether the sender should repeat it.
    /// </summary>
    public Func<int, bool> TryMakeSpace { get; init; } = static _ => false;

    /// <summary>Replicates patches instead of values, or null if this store only handles whole values.</summary>
    public ReplicaPatcher? Patcher { get; init; }

    /// <inheritdoc cref="ReplicaPatcher.Read"/>
    public PeerItem? ReadPatches(in ReplicaWrite write, string member, ulong? memberVersion = null)
    {
        if (Patcher?.Read(write, member, memberVersion) is not { } item) return null;
        return IsDraining(write.Key.Slot) ? item with { State = item.State! with { IsForOwner = true } } : item;
    }

    /// <summary>Returns whether a key's entry is a collection.</summary>
    public bool IsCollection(in CacheKey key) => reader.Peek(key).Type is not EntryType.String;

    /// <summary>Returns whether a key's value is so large that it is streamed in a request of its own.</summary>
    public bool IsLarge(in CacheKey key) => reader.GetLength(key) > PeerResult.MaxInlineValueLength;

    /// <summary>Returns whether a replicated entry is outside the group's eviction scope.</summary>
    public bool IsUnevictable(in PeerItem item) => !writer.IsEvictable(item.TimeToLive, item.TimeToIdle);

    /// <summary>Reads the state of a key for replication: the current entry, or a removal if there is none.</summary>
    /// <returns>False if the value is large and must be streamed with <see cref="OpenAsync"/> instead.</returns>
    public bool TryRead(in ReplicaWrite write, out PeerItem item)
    {
        ulong knownUntil = GetKnownUntil(write.Key);
        EntryInfo info = default;
        byte[]? stored = write.IsRemoval
            ? null
            : reader.ReadStored(write.Key, out info, PeerResult.MaxInlineValueLength);
        item = stored is not null && IsReplicable(write, info, stored) && GetUsage(write, info) is { } usage
            ? CreateItem(write, stored, info, usage, knownUntil)
            : CreateRemovalItem(write);
        return info.Length <= PeerResult.MaxInlineValueLength;
    }

    /// <summary>
    /// Reads the state of a key with a large value for replication, as a stream over pinned store memory. Waits while
    /// too much memory is pinned.
    /// </summary>
    /// <returns>The item to send, or null if the value could not be pinned in time.</returns>
    public async ValueTask<PeerItem?> OpenAsync(
        ReplicaWrite write, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ulong knownUntil = GetKnownUntil(write.Key);
        if (await largeValueReader.PinEntryAsync(write.Key, timeout, cancellationToken) is not { } pinned) return null;
        if (IsReplicable(write, pinned.Info, pinned.Prefix) && GetUsage(write, pinned.Info) is { } usage)
        {
            return CreateItem(write, pinned.Prefix, pinned.Info, usage, knownUntil) with
            {
                Value = default,
                Stream = pinned.Stream,
            };
        }

        pinned.Stream?.Dispose();
        return CreateRemovalItem(write);
    }

    /// <summary>
    /// Assigns a key's current state a new version that is higher than a conflicting version on a replica.
    /// </summary>
    /// <param name="write">The write that the replica rejected.</param>
    /// <param name="conflictingVersion">The conflicting version that the replica has.</param>
    /// <param name="previousVersion">
    /// The key's previous version, which is that of the write unless a later write has replaced it.
    /// </param>
    /// <returns>
    /// The new version. 0 if the local version is already higher, or if the replica's version is more than a day ahead,
    /// which no member's clock follows.
    /// </returns>
    public ulong Reissue(in ReplicaWrite write, ulong conflictingVersion, out ulong previousVersion)
    {
        // A procedure patches the version that it has read, and would take a new version for an eviction.
        using Lock.Scope scope = reader.KeyLocks.GetLock(write.Key.Hash).Enter();

        // Issue the version before reading the entry, so that any clear from now on has a higher version.
        previousVersion = write.Version;
        clock.Observe(conflictingVersion);
        if (!clock.IsPlausible(conflictingVersion)) return 0;
        ulong version = clock.Next(conflictingVersion);

        if (write.IsRemoval)
        {
            var tombstoneOptions = new WriteOptions(
                version, ExpiresAt: time.Now + ExpirationPolicy.TombstoneLifetime, When: Condition.IfAbsent);
            return writer.Remove(write.Key, tombstoneOptions).Status is WriteStatus.NotFound ? version : 0;
        }

        EntryHeader entry = reader.Peek(write.Key);
        previousVersion = entry.Version;
        // Otherwise a later write is already above the replica's version.
        bool isRefused = previousVersion == write.Version || previousVersion < conflictingVersion;
        return entry.State is not EntryState.Absent && isRefused
            && writer.Expire(
                write.Key,
                new WriteOptions(
                    version, 0, entry.RemoveAt, entry.TimeToIdle, Condition.IfVersion, previousVersion)).Status
                is WriteStatus.Stored
            ? version
            : 0;
    }

    /// <summary>Applies a replicated entry or removal, unless this node has a higher version.</summary>
    /// <remarks>
    /// A version that is more than a day ahead is rejected, just as the clock rejects such a reading. Every later write
    /// of the key would need a higher version, and would move this node's clock that far ahead.
    /// </remarks>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="notAfter">The clock value after which the item is refused.</param>
    /// <param name="received">
    /// The uncommitted entry that holds the value, if the value was received directly into the store.
    /// </param>
    /// <param name="hasChanged">Set to true if the item changed this node's state.</param>
    /// <returns>
    /// <c>Stored</c>; <c>ConditionFailed</c> with the higher local version; <c>TooLarge</c>; <c>DeadlineExceeded</c>
    /// for a version that is too far ahead; <c>NotFound</c> if the patches do not apply; or <c>Refused</c> if the
    /// sender should retry.
    /// </returns>
    public PeerResult Apply(in PeerItem item, ulong notAfter, UncommittedEntry? received, out bool hasChanged)
    {
        PeerEntryState state = item.State!;
        hasChanged = false;
        ulong now = clock.Now;
        if (now > notAfter) return new PeerResult(PeerStatus.Refused);
        if (state.Version > now && !clock.IsPlausible(state.Version))
        {
            return new PeerResult(PeerStatus.DeadlineExceeded) { Detail = new ClockRejection(now) };
        }

        if (state.Chain is not null) return Patcher?.Apply(item, out hasChanged) ?? new(PeerStatus.NotFound);

        // A removal counts as a change only once. Otherwise two members that both serve a slot would forward it to each
        // other forever.
        bool mayBeNew = state.IsRemoved
            && item.TimeToLive > 0
            && state.Version > writer.GetTombstoneWatermark(item.Key);
        WriteResult result = state.IsRemoved ? Remove(item, state) : Write(item, state, received);
        hasChanged = result.Status is WriteStatus.Stored or WriteStatus.Removed
            || (result is { Status: WriteStatus.NotFound, CurrentVersion: 0 } && mayBeNew);
        if (state.IsDropped && result.Status is not WriteStatus.ConditionFailed) RecordDrop(item.Key);
        return result.Status switch
        {
            WriteStatus.TooLarge => Reject(item, PeerStatus.TooLarge),
            WriteStatus.OutOfMemory => Reject(item, PeerStatus.OutOfMemory),
            WriteStatus.ConditionFailed when MayPrecedeForgottenRemoval(state) => new(PeerStatus.Refused),
            WriteStatus.ConditionFailed when IsRejectedByWatermark(item, result.CurrentVersion) =>
                new(PeerStatus.Refused),
            WriteStatus.ConditionFailed when !HasVersion(item, state, result.CurrentVersion) =>
                new PeerResult(PeerStatus.ConditionFailed, Version: result.CurrentVersion),
            _ => new PeerResult(PeerStatus.Stored, Version: state.Version),
        };
    }

    /// <summary>Remembers that a key's entry was dropped after an outage, and not deleted.</summary>
    public void RecordDrop(in CacheKey key) => Analyzer?.RecordRemoval(key.Hash, MissCause.Dropped);

    /// <summary>Marks the tombstones of dropped entries, so that every later owner can explain their misses.</summary>
    public void MarkDropped(Span<PeerItem> items)
    {
        for (int i = 0; i < items.Length; i++)
        {
            PeerItem item = items[i];
            if (item is not { State: { IsRemoved: true } state, TimeToLive: > 0 }) continue;
            bool isDropped = Analyzer?.FindRemoval(item.Key.Hash).Cause is MissCause.Dropped;
            if (isDropped) items[i] = item with { State = state with { IsDropped = true } };
        }
    }

    /// <summary>Replaces the descriptions of files by removals, because a member of protocol 4 rejects them.</summary>
    public void OmitFiles(PeerItem[] items)
    {
        foreach (ref PeerItem item in items.AsSpan())
        {
            if (item.Type is EntryType.File) item = CreateRemovalItem(new ReplicaWrite(item.Key, item.State!.Version));
        }
    }

    /// <summary>
    /// Handles a replicated entry that does not fit. Unless this node can make space for a repetition, counts the
    /// entry, and removes the key's older value, which is now stale.
    /// </summary>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="reason"><c>TooLarge</c> or <c>OutOfMemory</c>.</param>
    /// <returns>The reason, or <c>Refused</c> if the sender should retry.</returns>
    public PeerResult Reject(in PeerItem item, PeerStatus reason)
    {
        ulong version = item.State!.Version;
        if (reader.Peek(item.Key).Version >= version) return new PeerResult(reason);
        bool isTooLarge = reason is PeerStatus.TooLarge;
        if (!isTooLarge && IsUnevictable(item) && TryMakeSpace(item.Key.Slot)) return new(PeerStatus.Refused);

        writer.Remove(item.Key, new WriteOptions(version, When: Condition.IfNewer));
        UnstoredCopies?.Count(item, isTooLarge);
        return new PeerResult(reason);
    }

    /// <summary>Removes the local entry of a write, unless a later write has replaced it.</summary>
    private void RemoveIfUnchanged(in ReplicaWrite write) => writer.Remove(
        write.Key, new WriteOptions(write.Version, When: Condition.IfVersion, ExpectedVersion: write.Version));

    /// <summary>
    /// Returns whether an incoming entry may be one that was removed during an outage of its sender, by a removal whose
    /// tombstone no longer exists.
    /// </summary>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="outage">The clock values between which the sender may have missed removals.</param>
    public bool MayHaveBeenRemoved(in PeerItem item, (ulong Start, ulong End) outage)
    {
        ulong forgottenUpTo = GetMaxForgottenVersion(item.Key, outage.End);
        return !item.State!.IsRemoved
            && forgottenUpTo >= Math.Max(outage.Start, item.State.Version)
            && writer.HasNoEntryOrTombstone(item.Key);
    }

    /// <summary>Returns whether this node may have evicted a newer value of an incoming entry's key.</summary>
    public bool MayHaveBeenEvicted(in PeerItem item) => !item.State!.IsRemoved
        && !IsUnevictable(item)
        && writer.HasNoEntryOrTombstone(item.Key)
        && writer.MayHaveEvicted(item.Key, item.State.Version + 1);

    /// <summary>Stores a tombstone with a version above every forgotten removal of a key.</summary>
    /// <param name="key">The key, for which <see cref="MayHaveBeenRemoved"/> has returned true.</param>
    /// <param name="outageEnd">The clock value at which the outage ended.</param>
    /// <returns>The removal, for replication.</returns>
    public ReplicaWrite RepeatForgottenRemoval(in CacheKey key, ulong outageEnd)
    {
        ulong version = GetMaxForgottenVersion(key, outageEnd) + 1;
        long expiresAt = time.Now + ExpirationPolicy.TombstoneLifetime;
        writer.Remove(key, new WriteOptions(version, ExpiresAt: expiresAt, When: Condition.IfNewer));
        return new ReplicaWrite(key, version, IsRemoval: true);
    }

    // A draining replica learns of the new owner's removals only after they have been replicated.
    private ulong GetKnownUntil(in CacheKey key) =>
        IsDraining(key.Slot) ? HybridClock.Subtract(clock.Now, MaxReplicationDelay) : clock.Now;

    // An earlier owner of the slot may have forgotten any removal that is older than the tombstone lifetime. That
    // applies even if nobody has deleted anything: this node cannot tell a frozen member from one that has served the
    // slot meanwhile, and has left since.
    private ulong GetMaxForgottenVersion(in CacheKey key, ulong outageEnd)
    {
        ulong expired = HybridClock.Subtract(outageEnd, TimeSpan.FromMilliseconds(ExpirationPolicy.TombstoneLifetime));
        return Math.Max(writer.GetTombstoneWatermark(key), expired);
    }

    /// <summary>
    /// Makes a provisional entry lose against regular entries even if its version is higher. A local provisional entry
    /// is removed, and an incoming one is rejected if this node has a regular entry or tombstone.
    /// </summary>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="isMerge">False on a replica, which stores its owner's provisional entries like any other.</param>
    /// <returns>True if the item should be applied.</returns>
    public bool ResolveProvisional(in PeerItem item, bool isMerge)
    {
        bool mayConflict = item.State!.IsProvisional ? isMerge : writer.HasLoadedEntries;
        if (!mayConflict || item.State.Version == MissingCopyVersion) return true;
        EntryHeader entry = reader.Peek(item.Key);
        bool isReplaceable = entry.IsProvisional || entry is { State: EntryState.Absent, Version: > 0 };
        if (item.State.IsProvisional) return isReplaceable || writer.HasNoEntryOrTombstone(item.Key);
        if (entry.IsProvisional) RemoveIfUnchanged(new ReplicaWrite(item.Key, entry.Version));
        return true;
    }

    // Creates the removal that is sent for a missing entry. If the entry was only dropped or evicted, the removal gets
    // the preceding version. It then removes older values on the receiver, but not this same entry, which may have
    // arrived by another route. A missing copy gets the lowest version, which removes nothing.
    private PeerItem CreateRemovalItem(in ReplicaWrite write)
    {
        ulong missingVersion = write.IsCopy ? MissingCopyVersion : write.Version - 1;
        return new PeerItem(write.Key, TimeToLive: write.IsRemoval ? ExpirationPolicy.TombstoneLifetime : 0)
        {
            State = new PeerEntryState(write.IsRemoval ? write.Version : missingVersion)
            {
                IsRemoved = true,
                IsForOwner = IsDraining(write.Key.Slot),
            },
        };
    }

    // Returns true if the stored entry may be replicated. A cleared entry may not, and neither may one of another
    // origin.
    private bool IsReplicable(in ReplicaWrite write, in EntryInfo info, byte[] stored)
    {
        EntryPrefix prefix = info.IsMarked ? EntryPrefix.Read(stored) : default;
        if (reader.IsFromOtherOrigin(prefix.OriginStamp)) return false;
        return info.Version != 0 && !watermarks.IsInvalidated(info.Version, write.Key, prefix.Tags);
    }

    // Returns the access frequency and remaining idle time to send with an entry, or null if the entry has expired or
    // was removed since it was read.
    private EntryUsage? GetUsage(in ReplicaWrite write, in EntryInfo info)
    {
        if (write.IsCopy) return reader.GetUsage(write.Key);
        if (info.TimeToIdle == 0) return default(EntryUsage);
        return reader.GetUsage(write.Key) is { } usage ? usage with { Frequency = AccessFrequency.Unspecified } : null;
    }

    private PeerItem CreateItem(
        in ReplicaWrite write, byte[] stored, in EntryInfo info, EntryUsage usage, ulong knownUntil)
    {
        EntryPrefix prefix = info.IsMarked ? EntryPrefix.Read(stored) : default;
        // Avoid reading the clock for entries that never expire, which are the majority.
        long now = info.IsMarked || info.ExpiresAt != 0 ? time.Now : 0;
        long expiresAt = prefix.RefreshAt == 0 ? info.ExpiresAt : prefix.ExpiresAt;
        long timeToLive = TimeMath.ToRemaining(expiresAt, now);
        long window = Math.Min(prefix.StaleWhileRevalidate, info.ExpiresAt - expiresAt);
        ReadOnlyMemory<byte> value = stored.AsMemory(info.IsMarked ? prefix.Length : 0);

        // A load that has taken the place of an evicted write must not lose against the value that the write replaced.
        bool standsForWrite = write.IsByCaller && info.Version != write.Version;
        return new PeerItem(write.Key, value, info.Flags, timeToLive)
        {
            TimeToIdle = info.TimeToIdle,
            Type = prefix.Type,
            ContentType = ContentTypeCodec.Decode(prefix.ContentType),
            Tags = prefix.Tags.IsEmpty ? default : TagList.Decode(prefix.Tags),
            State = new PeerEntryState(info.Version)
            {
                KnownUntil = knownUntil,
                IsForOwner = IsDraining(write.Key.Slot),
                IsNegative = prefix.IsNegative,
                IsProvisional = prefix.IsProvisional && !standsForWrite,
                Frequency = usage.Frequency,
                IdleRemaining = usage.IdleRemaining,
                RefreshIn = TimeMath.ToRemaining(prefix.RefreshAt, now),
                Validator = prefix.Validator.IsEmpty ? null : Encoding.ASCII.GetString(prefix.Validator),
                StaleIfError = TimeMath.ToRemaining(info.ExpiresAt - window, now) - timeToLive,
                Load = new PeerLoadState(
                    prefix.OriginStamp,
                    prefix.ETagVersion,
                    StaleWhileRevalidate: TimeMath.ToRemaining(expiresAt + window, now) - timeToLive,
                    IsExpired: prefix is { RefreshAt: not 0, ExpiresAt: not 0 } && now >= expiresAt,
                    prefix.IsPurged),
            },
        };
    }

    /// <summary>
    /// Builds the entry prefix (types, marks, times and tags) that is stored before a replicated value.
    /// </summary>
    public EntryPrefix CreatePrefix(in PeerItem item)
    {
        PeerEntryState state = item.State!;
        long now = (state.RefreshIn | item.TimeToLive) == 0 ? 0 : time.Now;
        bool hasTimes = state.RefreshIn != 0;
        bool isExpired = hasTimes && state.Load.IsExpired;
        return new EntryPrefix
        {
            Type = item.Type,
            IsNegative = state.IsNegative,
            IsProvisional = state.IsProvisional,
            IsPurged = isExpired && state.Load.IsPurged,
            OriginStamp = state.Load.OriginStamp,
            ETagVersion = state.Load.ETagVersion,
            StaleWhileRevalidate = hasTimes ? state.Load.StaleWhileRevalidate : 0,
            RefreshAt = isExpired ? now : TimeMath.ToAbsolute(state.RefreshIn, now),
            ExpiresAt = isExpired ? now : TimeMath.ToAbsolute(item.TimeToLive, now),
            Validator = state.Validator is { } validator ? Encoding.ASCII.GetBytes(validator) : [],
            ContentType = ContentTypeCodec.Encode(item.ContentType),
            Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Encode(item.Tags),
        };
    }

    private WriteResult Write(in PeerItem item, PeerEntryState state, UncommittedEntry? received)
    {
        EntryPrefix prefix = CreatePrefix(item);
        long expiresAt = prefix.ExpiresAt;
        long retention = TimeMath.SaturatingAdd(state.StaleIfError, prefix.StaleWhileRevalidate);
        if (watermarks.IsInvalidated(state.Version, item.Key, prefix.Tags))
        {
            return new WriteResult(WriteStatus.ConditionFailed, watermarks.Highest);
        }

        if (MayPrecedeForgottenRemoval(state)) return new WriteResult(WriteStatus.ConditionFailed, 0);

        var options = new WriteOptions(
            state.Version,
            item.Flags,
            expiresAt == 0 ? 0 : TimeMath.SaturatingAdd(expiresAt, retention),
            item.TimeToIdle,
            Condition.IfNewer,
            state.KnownUntil)
        {
            IsUnevictableCopy = IsUnevictable(item),
            Frequency = state.Frequency,
            IdleRemaining = state.IdleRemaining,
        };
        WriteResult result = writer.Write(item.Key, prefix, item.Value.Span, options, time.Now, received);
        if (result.Status is WriteStatus.Stored)
        {
            Patcher?.OnReplaced(item.Key);
        }
        else if (result.Status is WriteStatus.ConditionFailed)
        {
            // This node may already have the entry, but not know how much the entry has been used.
            writer.MergeUsage(item.Key, state.Version, new EntryUsage(state.Frequency, state.IdleRemaining));
        }

        return result;
    }

    private WriteResult Remove(in PeerItem item, PeerEntryState state) => writer.Remove(
        item.Key,
        new WriteOptions(
            state.Version,
            ExpiresAt: TimeMath.ToAbsolute(
                Math.Min(item.TimeToLive, ExpirationPolicy.TombstoneLifetime), time.Now),
            When: Condition.IfNewer));

    // Returns whether the sender may have read an entry before a removal by tag or prefix that this node has forgotten.
    private bool MayPrecedeForgottenRemoval(PeerEntryState state) =>
        !state.IsRemoved && watermarks.Forgotten.MayCoverReceivedCopy(state.Version, state.KnownUntil);

    private bool IsRejectedByWatermark(in PeerItem item, ulong refusedBy) =>
        item.State!.KnownUntil != 0
        && refusedBy >= item.State.KnownUntil
        && refusedBy == writer.GetTombstoneWatermark(item.Key);

    // Returns true if this node already has the same entry, which can arrive twice. A tombstone with the same version
    // does not match, and wins over the entry.
    private bool HasVersion(in PeerItem item, PeerEntryState state, ulong current) =>
        current == state.Version && reader.Peek(item.Key).Version == state.Version;
}
