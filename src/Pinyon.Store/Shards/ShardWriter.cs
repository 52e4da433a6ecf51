using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Pages;
using Pinyon.Store.Removals;

namespace Pinyon.Store.Shards;

/// <summary>
/// Writes entries, tombstones and uncommitted entries into one shard. Callers must hold the shard's lock.
/// </summary>
/// <param name="registry">The shard's entries and the data structures that track them.</param>
/// <param name="sequence">The sequence lock that signals changes to lock-free readers.</param>
/// <param name="reclaimer">Frees space before each write.</param>
/// <param name="quota">Gets pages from a shared budget, or null if the shard has a fixed budget.</param>
internal sealed class ShardWriter(
    EntryRegistry registry, SequenceLock sequence, SpaceReclaimer reclaimer, ShardQuota? quota)
{
    // A write has four steps: it frees space, allocates memory blocks, fills them while readers cannot reach them, and
    // then makes the entry visible by adding it to this registry. If the new value needs the same block size as the old
    // value, the old block is overwritten in place instead.
    private readonly EntryRegistry _registry = registry;
    private readonly SequenceLock _sequence = sequence;
    private readonly SpaceReclaimer _reclaimer = reclaimer;
    private readonly EntryBlocks _blocks = registry.Blocks;
    private readonly EntryMemory _memory = registry.Memory;

    /// <summary>
    /// Gets the pages for an entry of any size like <see cref="RequestPages"/>, unless the entry is too large.
    /// </summary>
    /// <param name="keyLength">The length of the entry's key.</param>
    /// <param name="valueLength">The length of the entry's value.</param>
    /// <param name="sparesEntries">Whether to claim pages from other shards instead of evicting from this one.</param>
    /// <returns>False if the entry would not fit even in an empty shard with all the pages that it can get.</returns>
    public bool TryRequestPages(int keyLength, int valueLength, bool sparesEntries = false)
    {
        int entryPages = EntryShape.Create(keyLength, valueLength, ShardLimits.AllSections, _memory.Classes)
            .PlanBlocks(_memory.Classes)
            .GetPagesInEmptyShard();
        if (quota is null) return entryPages <= _registry.PageLimit;
        return sparesEntries
            ? quota.TryRequestAdditionalPages(keyLength + valueLength, entryPages)
            : quota.TryRequestPages(keyLength + valueLength, entryPages);
    }

    /// <summary>
    /// Gets the pages for a write from the shared budget, if the shard has too few and is entitled to more. Call this
    /// method before looking up the key, because it may release the shard's lock and take it again.
    /// </summary>
    /// <param name="bytes">The length of the key and the value that will be written.</param>
    public void RequestPages(long bytes) => quota?.RequestPages(bytes);

    /// <summary>
    /// Like <see cref="RequestPages"/>, but may take pages that are guaranteed to other shares. Only for an
    /// <see cref="WriteOptions.IsUnevictableCopy">unevictable copy</see>.
    /// </summary>
    public void RequestPagesForCopy(long bytes) => quota?.RequestPagesForCopy(bytes);

    /// <summary>Stores a value, replacing the key's current entry or tombstone if there is one.</summary>
    /// <param name="existing">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="key">The key to write.</param>
    /// <param name="prefix">Bytes to store in front of <paramref name="value"/>, as part of the entry's value.</param>
    /// <param name="value">The value. It must be small enough to fit in an empty shard.</param>
    /// <param name="options">The new entry's version, flags and expiration.</param>
    /// <param name="expirationTime">
    /// The expiration time that results from <paramref name="options"/>, in milliseconds. Must be after
    /// <paramref name="now"/>.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="changesOnlyExpiration">Whether the value is a copy of the existing entry's value.</param>
    public StoreOutcome Store(
        uint existing,
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        scoped ReadOnlySpan<byte> value,
        scoped in WriteOptions options,
        long expirationTime,
        long now,
        bool changesOnlyExpiration = false)
    {
        var shape = EntryShape.Create(key.Bytes.Length, prefix.Length + value.Length, in options, _memory.Classes);
        if (!TryBeginWrite(key, existing, in shape, in options, changesOnlyExpiration)) return StoreOutcome.OutOfMemory;
        return EndWrite(StoreWithinQuota(existing, in shape, key, prefix, value, in options, expirationTime, now));
    }

    /// <summary>
    /// Stores a tombstone (the record of a removal) for a key that has no live entry. If the tombstone does not fit,
    /// raises the key's tombstone watermark to the removal's version instead, which also rejects older writes.
    /// </summary>
    /// <param name="replaced">The key's older tombstone, which is removed, or 0 if there is none.</param>
    /// <param name="key">The removed key.</param>
    /// <param name="options">The tombstone's version, flags, marked bit and expiration time.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public void WriteTombstone(uint replaced, scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        if (replaced != 0) _registry.Remove(replaced, key.Hash, RemovalReason.Replaced);

        WriteOptions withoutIdle = options with { TimeToIdle = 0 };
        var shape = EntryShape.Create(key.Bytes.Length, 0, in withoutIdle, _memory.Classes);
        shape = shape with { State = shape.State | EntryLayout.TombstoneBit };
        BlockPlan plan = shape.PlanBlocks(_memory.Classes);
        long charge = ChargeCalculator.Compute(in plan, _memory.Classes);
        bool fits = _registry.Tombstones.CanHold(charge);
        while (fits && !_registry.Tombstones.HasSpaceFor(charge)) _registry.TryDropTombstone();
        EntryWeight added = new(charge, 0);
        if (!fits || !_reclaimer.TryMakeSpace(in plan, key, added, replaces: false, now))
        {
            _registry.Watermarks.Raise(_registry.Watermarks.GetIndex(key.Bytes), options.Version);
            _registry.Counters.TombstonesDroppedEarly++;
            return;
        }

        uint target = _blocks.Allocate(in shape, in plan);
        _memory.WriteHeader(target, in shape, in withoutIdle, options.ExpiresAt);
        _blocks.Fill(target, in shape, key.Bytes, []);
        _registry.AddTombstone(target, key.Hash);
    }

    /// <summary>
    /// Allocates the blocks of an uncommitted entry, whose value the caller will write incrementally, and writes its
    /// key.
    /// </summary>
    /// <returns>Whether <paramref name="uncommitted"/> refers to the new entry, or why there is no space.</returns>
    public BeginWriteStatus AllocateUncommitted(
        scoped EntryKey key, int valueLength, long now, bool ignoresQuota, out uint uncommitted)
    {
        uncommitted = 0;

        // Waiting for space can help only if the shard has uncommitted or pinned entries.
        BeginWriteStatus noSpace = _registry.UnevictableBytes > 0 && _registry.Held.IsEmpty
            ? BeginWriteStatus.OutOfMemory
            : BeginWriteStatus.Busy;

        // The entry's expiration and flags are not known until it is committed, so allocate every optional header
        // section.
        WriteOptions allSections = ShardLimits.AllSections;
        var shape = EntryShape.Create(key.Bytes.Length, valueLength, in allSections, _memory.Classes);
        BlockPlan plan = shape.PlanBlocks(_memory.Classes);
        long charge = ChargeCalculator.Compute(in plan, _memory.Classes);
        if (!_reclaimer.CanFitAfterEviction(in plan, key.Hash)) return noSpace;
        if (!_registry.Held.TryAcquireUncommittedQuota(charge, ignoresQuota)) return BeginWriteStatus.Busy;
        bool hasSpace = false;
        try
        {
            hasSpace = _reclaimer.TryMakeSpace(in plan, key, new(charge, 0), replaces: false, now);
        }
        finally
        {
            if (!hasSpace) _registry.Held.ReleaseUncommittedQuota(charge);
        }

        if (!hasSpace) return noSpace;
        uncommitted = _blocks.Allocate(in shape, in plan);
        _memory.WriteHeader(uncommitted, in shape, in allSections, Expiry.Never);
        _blocks.Fill(uncommitted, in shape, key.Bytes, []);
        _registry.Held.AddUncommitted(uncommitted);
        return BeginWriteStatus.Started;
    }

    /// <summary>
    /// Commits a completely filled uncommitted entry: writes its metadata and adds it to the index, replacing the key's
    /// current entry or tombstone.
    /// </summary>
    /// <param name="uncommitted">
    /// The entry to commit. It stays uncommitted if there is no space for it in the index.
    /// </param>
    /// <param name="length">The length of the value. The rest of the allocated bytes are spare.</param>
    /// <param name="existing">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="options">The entry's version, flags and expiration.</param>
    /// <param name="expirationTime">
    /// The expiration time that results from <paramref name="options"/>, in milliseconds. Must be after
    /// <paramref name="now"/>.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public StoreOutcome Commit(
        uint uncommitted,
        int length,
        uint existing,
        scoped EntryKey key,
        scoped in WriteOptions options,
        long expirationTime,
        long now)
    {
        EntryShape shape = _memory.ReadShape(uncommitted).Resize(length);
        if (!TryBeginWrite(key, existing, in shape, in options, changesOnlyExpiration: false))
        {
            return StoreOutcome.OutOfMemory;
        }

        bool replaces = existing != 0;
        BlockPlan plan = shape.PlanBlocks(_memory.Classes);
        // Count the entry only against the eviction policy's capacity. Its bytes were already counted against the
        // memory budget when the entry was allocated.
        EntryWeight added = _registry.GetWeight(in plan) with { Bytes = 0 };
        BlockPlan none = BlockPlan.None;
        if (!_reclaimer.TryMakeSpace(in none, key, added, replaces, now)) return EndWrite(StoreOutcome.NoSpace);

        shape = shape with { State = shape.State | (options.IsMarked ? EntryLayout.MarkedBit : 0) };
        _memory.WriteHeader(uncommitted, in shape, in options, expirationTime);
        _registry.Held.RemoveUncommitted(uncommitted);
        return EndWrite(Publish(uncommitted, key, replaces, in options, now));
    }

    /// <summary>Frees the memory of an uncommitted entry that will not be committed.</summary>
    public void DiscardUncommitted(uint uncommitted)
    {
        _registry.Held.RemoveUncommitted(uncommitted);
        _blocks.Free(uncommitted);
    }

    /// <summary>
    /// Handles a write whose expiration time has already passed: removes the key's current entry, if any, and stores
    /// nothing. The write is reported as stored, and the entry as expired.
    /// </summary>
    public WriteResult ApplyExpiredWrite(uint replaced, scoped EntryKey key, scoped in WriteOptions options)
    {
        _registry.Counters.Writes++;
        if (replaced == 0)
        {
            _registry.ReportExpiredWrite(key);
        }
        else
        {
            _registry.Counters.Replaced++;
            _registry.Remove(replaced, key.Hash, RemovalReason.Expired);
        }

        return new(WriteStatus.Stored, options.Version);
    }

    /// <summary>
    /// Updates the shard's statistics for the outcome of a write, promotes a copy that was accessed in another store,
    /// and converts the outcome to the caller's <see cref="WriteResult"/>.
    /// </summary>
    public WriteResult RecordOutcome(StoreOutcome outcome, scoped EntryKey key, scoped in WriteOptions options)
    {
        if (outcome is StoreOutcome.NoSpace or StoreOutcome.OutOfMemory)
        {
            WriteStatus status = outcome is StoreOutcome.NoSpace ? WriteStatus.TooLarge : WriteStatus.OutOfMemory;
            if (status is WriteStatus.TooLarge) _registry.Counters.Rejected++;
            uint entry = _registry.Index.Find(key.Bytes, key.Hash);
            bool isLive = entry != 0 && !_memory.IsTombstone(entry);
            return new(status, isLive ? _memory.Version(entry) : 0);
        }

        _registry.Counters.Writes++;
        if (outcome == StoreOutcome.Replaced) _registry.Counters.Replaced++;
        if (options.Frequency > AccessFrequency.Never)
        {
            _registry.Policy.Promote(_registry.Index.Find(key.Bytes, key.Hash), options.Frequency);
        }

        return new(WriteStatus.Stored, options.Version);
    }

    /// <summary>
    /// Updates an entry's version and expiration in place, and overwrites ranges of its value, if the entry has the
    /// required header sections. The offsets of the ranges count from <paramref name="origin"/>. The value first grows
    /// by <paramref name="addedBytes"/> of its spare bytes.
    /// </summary>
    /// <returns>Null if the entry needs different header sections. In that case the entry is unchanged.</returns>
    public StoreOutcome? ChangeInPlace(
        uint entry,
        scoped EntryKey key,
        scoped PatchRanges ranges,
        int origin,
        scoped in WriteOptions options,
        long expirationTime,
        long now,
        int addedBytes = 0)
    {
        EntryShape shape = _memory.ReadShape(entry);
        shape = shape.Resize(shape.ValueLength + addedBytes);
        var newShape = EntryShape.Create(shape.KeyLength, shape.ValueLength, in options, _memory.Classes);
        // Check whether the entry's optional header sections can hold the new expiration. Normally they must be exactly
        // the sections that the new expiration needs. A large entry may also keep unneeded sections, because dropping
        // them would mean copying the value. That requires the idle section, which is the only one that can record "no
        // time to live".
        bool allowsSpareSections = shape.Has(EntryLayout.ExtendedSection) && shape.Has(EntryLayout.IdleSection);
        bool fits = allowsSpareSections ? (newShape.State & ~shape.State) == 0 : newShape.State == shape.State;
        if (!fits) return null;
        if (ranges.EncodedLength + addedBytes > 0) _blocks.Ranges.PrepareWrite(entry, in shape);
        if (!TryBeginWrite(key, entry, in shape, in options, changesOnlyExpiration: true))
        {
            return StoreOutcome.OutOfMemory;
        }

        _registry.UnscheduleExpiration(entry);
        try
        {
            _sequence.BeginWrite();
            _memory.WriteHeader(entry, in shape, in options, expirationTime);
            if (addedBytes > 0) _blocks.Ranges.ClearEnd(entry, in shape, addedBytes);
            while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes))
            {
                _blocks.Ranges.Write(entry, in shape, origin + offset, bytes);
            }

            _sequence.EndWrite();
        }
        catch (Exception error)
        {
            SequenceLock.StopProcess(error);
        }

        _registry.ScheduleExpiration(entry);
        _registry.RecordOverwrite(entry, key.Hash, now);
        return EndWrite(StoreOutcome.Replaced);
    }

    // Acquires the memory quota that a write needs if it leaves an unevictable entry with the given shape.
    private bool TryBeginWrite(
        scoped EntryKey key,
        uint existing,
        in EntryShape shape,
        scoped in WriteOptions options,
        bool changesOnlyExpiration)
    {
        if (_registry.Scoped is not { } scoped) return true;
        BlockPlan plan = shape.PlanBlocks(_memory.Classes);
        long bytes = _registry.GetWeight(in plan).Bytes;
        return scoped.TryBeginWrite(key, existing, bytes, in options, changesOnlyExpiration);
    }

    // Returns the quota that a write did not use. If the write found no space, attributes that to unevictable entries.
    private StoreOutcome EndWrite(StoreOutcome outcome)
    {
        if (_registry.Scoped is not { } scoped) return outcome;
        scoped.EndWrite();
        return outcome is StoreOutcome.NoSpace && scoped.UnevictableBytes > 0 ? StoreOutcome.OutOfMemory : outcome;
    }

    private StoreOutcome StoreWithinQuota(
        uint existing,
        in EntryShape shape,
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        scoped ReadOnlySpan<byte> value,
        scoped in WriteOptions options,
        long expirationTime,
        long now)
    {
        if (existing != 0 && CanOverwriteInPlace(existing, in shape))
        {
            _registry.UnscheduleExpiration(existing);
            try
            {
                _sequence.BeginWrite();
                _memory.WriteHeader(existing, in shape, in options, expirationTime);
                _blocks.Fill(existing, in shape, key.Bytes, value, prefix);
                _sequence.EndWrite();
            }
            catch (Exception error)
            {
                SequenceLock.StopProcess(error);
            }

            _registry.ScheduleExpiration(existing);
            _registry.RecordOverwrite(existing, key.Hash, now);
            return StoreOutcome.Replaced;
        }

        BlockPlan plan = shape.PlanBlocks(_memory.Classes);
        bool replaces = existing != 0;
        if (!_reclaimer.HasEnoughPages(in plan, key.Hash))
        {
            // A failed write must not lose an unevictable entry, so its pages are reused only if the write cannot fail.
            bool isUnevictable = replaces && _registry.Scoped?.IsUnevictable(existing) is true;
            bool reusesPages = isUnevictable && _reclaimer.FitsInPlaceOf(existing, in plan, key);
            if (reusesPages) _registry.Remove(existing, key.Hash, RemovalReason.Replaced);
            if (!_reclaimer.CanFitAfterEviction(in plan, key.Hash)) return StoreOutcome.NoSpace;
            if (replaces && !isUnevictable) PrepareToReplace(existing, key.Hash, now);
        }

        if (!_reclaimer.TryMakeSpace(in plan, key, _registry.GetWeight(in plan), replaces, now))
        {
            return StoreOutcome.NoSpace;
        }

        // Allocate and fill the new entry without signaling a write on the sequence lock. This is safe because readers
        // cannot reach the entry yet, and it keeps a slow copy from forcing lock-free readers to retry.
        uint target = _blocks.Allocate(in shape, in plan);
        _memory.WriteHeader(target, in shape, in options, expirationTime);
        _blocks.Fill(target, in shape, key.Bytes, value, prefix);
        return Publish(target, key, replaces, in options, now);
    }

    private bool CanOverwriteInPlace(uint entry, in EntryShape shape)
    {
        EntryShape current = _memory.ReadShape(entry);
        if (current.Has(EntryLayout.TombstoneBit) || _registry.Held.IsPinned(entry)) return false;

        SizeClasses classes = _memory.Classes;
        int bytes = shape.PayloadOffset + shape.PayloadLength;
        int currentBytes = current.PayloadOffset + current.PayloadLength;
        if (Math.Max(bytes, currentBytes) > classes.MaxBlockBytes) return false;
        return bytes == currentBytes || classes.GetEntryClass(bytes) == classes.GetEntryClass(currentBytes);
    }

    /// <summary>
    /// Prepares to overwrite an entry when few memory pages are free. A large entry (one with segments) is removed now,
    /// so that the new value can reuse its pages. A small entry is marked as recently used, so that it is not evicted
    /// to make space for its own replacement.
    /// </summary>
    private void PrepareToReplace(uint existing, ulong hash, long now)
    {
        if (_memory.IsTombstone(existing)) return;

        // Remove a large old value before allocating the new one, because making space for both at once could evict
        // many other entries. The price is that readers briefly see the key as absent.
        if (_memory.ReadShape(existing).PlanBlocks(_memory.Classes).HasSegments)
        {
            _registry.Remove(existing, hash, RemovalReason.Replaced);
        }
        else
        {
            _registry.Policy.RecordHit(existing, hash, now);
        }
    }

    private StoreOutcome Publish(
        uint written, scoped EntryKey key, bool replaces, scoped in WriteOptions options, long now)
    {
        // Look up the key again, because freeing space may have moved or evicted its current entry.
        uint existing = replaces ? _registry.Index.Find(key.Bytes, key.Hash) : 0;
        if (existing != 0 && !_memory.IsTombstone(existing))
        {
            _registry.Replace(existing, written, key.Hash, now);
            return StoreOutcome.Replaced;
        }

        if (existing != 0) _registry.Remove(existing, key.Hash, RemovalReason.Replaced);
        _registry.Add(written, key.Hash, isCopy: options.Frequency is not AccessFrequency.Unspecified, now);
        return StoreOutcome.Added;
    }
}
