using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;
using Pinyon.Store.Expiration;
using Pinyon.Store.Index;
using Pinyon.Store.Pages;
using Pinyon.Store.Removals;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Shards;

/// <summary>
/// An independent partition of an <see cref="EntryStore"/>, with its own share of the memory budget, its own index and
/// eviction policy, and its own lock.
/// </summary>
internal sealed class Shard : IDisposable
{
    // Writers take the shard's lock. Readers take no lock, and validate their reads with a sequence lock:
    //
    //   readers (lock-free)                                    writers (one at a time)
    //       │    ▲                                                 │
    //       │    └─ validate ─ SequenceLock ◄── increment ─────────┤
    //       ▼                                                      ▼
    //   EntryIndex ──────► entries in pages ◄───────────────── ShardWriter: free space, write, publish
    //   directory, groups  (EntryMemory, SlabAllocator)        EntryRegistry: keeps all structures consistent
    //       │                                                  ├─ TimerWheel        finds expired entries
    //       └── recorded reads ──► ReadBuffer ── in batches ─► └─ IEvictionPolicy   selects victims
    private readonly OrderedLock _lock = new(LockRank.Shard);
    private readonly ReadBuffer _readBuffer;
    private readonly EntryIndex _index;
    private readonly EntryMemory _memory;
    private readonly EntryRegistry _registry;
    private readonly ShardWriter _writer;
    private readonly WritePreconditionChecker _preconditions;
    private readonly ShardLimits _limits;
    private readonly ShardQuota? _quota;

    /// <summary>Creates an empty shard.</summary>
    /// <param name="limits">The shard's memory budget and other limits.</param>
    /// <param name="region">The region from which the shard rents pages.</param>
    /// <param name="ownerId">The shard's ID among the shards that share <paramref name="region"/>.</param>
    /// <param name="shared">The state that all shards of the store share.</param>
    public Shard(in ShardLimits limits, PageRegion region, short ownerId, SharedShardState shared)
    {
        _limits = limits;
        var sequence = new SequenceLock();
        _registry = new EntryRegistry(in limits, new PageSource(region, ownerId), sequence, shared);
        _readBuffer = new ReadBuffer(_registry.ReadLog);
        var reclaimer = new SpaceReclaimer(_registry, sequence, _readBuffer);
        _quota = limits.Pool is null ? null : new ShardQuota(in limits, ownerId, _lock, _registry, reclaimer);
        _writer = new ShardWriter(_registry, sequence, reclaimer, _quota);
        Usage = new UsageAccessor(_lock, _readBuffer, _registry, limits.ShardBits);
        _preconditions = new WritePreconditionChecker(_registry);
        _index = _registry.Index;
        _memory = _registry.Memory;
        Reader = new ShardReader(_lock, sequence, _readBuffer, _registry);
        int maxValueBytes = Math.Max(limits.MaxValueBytes, shared.MaxOversizedValueBytes);
        LargeValues = new LargeValueAccessor(_lock, _readBuffer, _registry, _writer, maxValueBytes);
        _quota?.Join();
    }

    /// <summary>The component that reads from this shard without taking its lock.</summary>
    public ShardReader Reader { get; }

    /// <summary>The number of entries that the shard has evicted. It is read without the lock, and may lag.</summary>
    public long EvictedCount => _registry.Counters.Evicted;

    /// <summary>The component that writes large values incrementally and pins values for zero-copy reads.</summary>
    public LargeValueAccessor LargeValues { get; }

    /// <summary>The component that exports and imports access frequencies and remaining idle times.</summary>
    public UsageAccessor Usage { get; }

    /// <summary>Whether any uncommitted entry or pinned value still uses the shard's memory.</summary>
    public bool HasHeldEntries
    {
        get
        {
            using (_lock.Enter()) return !_registry.Held.IsEmpty;
        }
    }

    /// <summary>
    /// Stores <paramref name="prefix"/> followed by <paramref name="value"/>, if they fit and the write's condition is
    /// met. Otherwise returns a result with the reason for the rejection.
    /// </summary>
    public WriteResult Write(
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        scoped ReadOnlySpan<byte> value,
        scoped in WriteOptions options,
        long now)
    {
        using (_lock.Enter())
        {
            int valueLength = prefix.Length + value.Length;
            bool canHold = TryRequestPagesLocked(key.Bytes.Length, valueLength);
            if (canHold && options.IsUnevictableCopy) _writer.RequestPagesForCopy(key.Bytes.Length + valueLength);
            uint existing = _registry.Find(key, now);
            uint entry = _preconditions.ExcludeTombstone(existing);
            if (!canHold)
            {
                _registry.Counters.Rejected++;
                return new(WriteStatus.TooLarge, _preconditions.GetVersion(entry) ?? 0);
            }

            if (!_preconditions.IsNewer(in options, entry))
            {
                bool winsTie = _preconditions.IsTie(in options, entry) && IsValueGreater(prefix, value, entry);
                if (_preconditions.GetRejection(in options, key, existing, winsTie) is { } rejection) return rejection;
            }

            long expirationTime = Expiry.Compute(options.ExpiresAt, options.InitialIdleTime, now);
            if (expirationTime <= now) return _writer.ApplyExpiredWrite(entry, key, in options);

            StoreOutcome outcome = _writer.Store(existing, key, prefix, value, in options, expirationTime, now);
            return _writer.RecordOutcome(outcome, key, in options);
        }
    }

    public WriteResult Remove(scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        using (_lock.Enter())
        {
            if (LeavesTombstone(in options, now)) _writer.RequestPages(key.Bytes.Length);
            uint entry = _registry.Find(key, now);
            if (_preconditions.ExcludeTombstone(entry) == 0) return RemoveAbsentLocked(entry, key, in options, now);
            ulong version = _memory.Version(entry);
            if (!ConditionEvaluator.IsMet(in options, version, isRemoval: true))
            {
                return new(WriteStatus.ConditionFailed, version);
            }

            _registry.Remove(entry, key.Hash, RemovalReason.Removed);
            if (LeavesTombstone(in options, now)) _writer.WriteTombstone(0, key, in options, now);
            return new(WriteStatus.Removed, 0);
        }
    }

    public WriteResult SetExpiration(
        scoped EntryKey key, scoped ReadOnlySpan<byte> prefix, scoped in WriteOptions options, long now)
    {
        using (_lock.Enter())
        {
            // Request pages for a second copy of a small value, because the entry may have to be rewritten.
            int valueLength = GetValueLengthLocked(key, now);
            if (valueLength <= EntryShape.MaxRewrittenValueLength) _writer.RequestPages(key.Bytes.Length + valueLength);
            uint entry = _registry.FindLive(key, now);
            if (entry == 0) return new(WriteStatus.NotFound, 0);
            if (_preconditions.GetRejection(in options, key, entry, winsTie: false) is { } rejection) return rejection;
            ArgumentOutOfRangeException.ThrowIfGreaterThan(
                prefix.Length, _memory.ReadShape(entry).ValueLength, nameof(prefix));

            long expirationTime = Expiry.Compute(options.ExpiresAt, options.TimeToIdle, now);
            if (expirationTime <= now)
            {
                _registry.Remove(entry, key.Hash, RemovalReason.Expired);
                return new(WriteStatus.Stored, options.Version);
            }

            ulong oldVersion = _memory.Version(entry);
            return SetExpirationLocked(entry, key, prefix, in options, expirationTime, now) switch
            {
                StoreOutcome.NoSpace => new WriteResult(WriteStatus.NotFound, 0),
                StoreOutcome.OutOfMemory => new WriteResult(WriteStatus.OutOfMemory, oldVersion),
                _ => new WriteResult(WriteStatus.Stored, options.Version),
            };
        }
    }

    /// <summary>
    /// Copies the unexpired entries that match <paramref name="filter"/> from the bucket group at the scan cursor
    /// <paramref name="position"/> into <paramref name="buffer"/>, and advances the cursor to the next group.
    /// </summary>
    /// <returns>The number of entries examined, including expired entries.</returns>
    public int Scan<TFilter>(ref ulong position, long now, ref TFilter filter, ScanBuffer buffer, bool needsTombstones)
        where TFilter : IEntryFilter, allows ref struct
    {
        Span<uint> group = stackalloc uint[BucketGroup.MaxEntries];
        buffer.Begin(this);
        using (_lock.Enter())
        {
            _registry.ThrowIfClosed();
            int count = needsTombstones
                ? _index.CopyGroup(ref position, group)
                : _registry.CopyLiveEntries(ref position, group);
            _index.Prefetch(group[..count]);
            foreach (uint entry in group[..count])
            {
                if (_memory.GetExpirationOrNever(entry) > now) buffer.AddIfMatches(_memory, entry, ref filter);
                else if (_memory.IsTombstone(entry)) _registry.Tombstones.RaiseWatermark(entry);
            }

            return count;
        }
    }

    /// <summary>Copies as much of a key's value as fits. Does not count as an access, a hit or a miss.</summary>
    /// <returns>False if the key has no entry.</returns>
    public bool TryCopyStart(scoped EntryKey key, long now, Span<byte> target, out EntryInfo info)
    {
        info = default;
        using (_lock.Enter())
        {
            uint entry = _registry.FindLive(key, now);
            if (entry == 0) return false;
            EntryShape shape = _memory.ReadShape(entry);
            info = _memory.ReadInfo(entry, shape);
            return _memory.TryCopyValue(entry, in shape, target[..Math.Min(shape.ValueLength, target.Length)]);
        }
    }

    /// <summary>Takes the shard's lock and removes entries that have expired by <paramref name="now"/>.</summary>
    /// <returns>The number of timer wheel steps taken, at most <paramref name="maxWork"/>.</returns>
    public int RemoveExpired(long now, int maxWork)
    {
        using (_lock.Enter())
        {
            return _registry.RemoveExpired(now, maxWork);
        }
    }

    /// <summary>
    /// Appends up to <paramref name="count"/> of the shard's most frequently read keys to <paramref name="target"/>.
    /// </summary>
    public void CollectHotKeys(int count, long now, List<HotKey> target)
    {
        using (_lock.Enter())
        {
            _registry.ThrowIfClosed();
            _readBuffer.DrainAll(_registry.Policy, _registry.HotKeys, _index, now);
            _registry.HotKeys.Decay(now);
            foreach (HotEntry hot in _registry.HotKeys.GetTop(count))
            {
                if (!_index.ContainsLive(hot.Entry, hot.Hash)) continue;
                EntryShape shape = _memory.ReadShape(hot.Entry);
                byte[] key = new byte[shape.KeyLength];
                _ = new PayloadReader(_memory, hot.Entry, in shape).TryCopyTo(key);
                target.Add(new HotKey(key, hot.ReadsPerSecond));
            }
        }
    }

    /// <inheritdoc cref="EntryStore.MayHaveEvicted"/>
    public bool MayHaveEvicted(ulong version)
    {
        using (_lock.Enter()) return _registry.MayHaveEvicted(version);
    }

    /// <summary>Returns the number of entries, or null if some of them may have expired.</summary>
    public long? TryCountUnexpired(long now)
    {
        using (_lock.Enter()) return _registry.MayHaveExpired(now) ? null : _registry.Counters.Entries;
    }

    public void AddCountersTo(ref ShardCounters total)
    {
        using (_lock.Enter())
        {
            total.Add(in _registry.Counters);
            total.ExpiringEntries += _registry.Wheel.Count - _registry.Tombstones.Count;
            total.Bytes += _registry.PolicyGrowthBytes + _registry.Held.UnindexedBytes;
            total.HeldBytes += _registry.Held.UnindexedBytes;
            total.UnevictableBytes += _registry.UnevictableBytes;
            total.Tombstones += _registry.Tombstones.Count;
            long misses = _readBuffer.Misses;
            total.Misses += misses;
            total.Hits += _readBuffer.Reads - misses;
            if ((_registry.Scoped?.Inner ?? _registry.Policy) is not MidpointLruPolicy midpoint) return;
            total.MadeYoung += midpoint.MadeYoung;
            total.NotMadeYoung += midpoint.NotMadeYoung;
        }
    }

    /// <summary>Passes the shard's data structures to a test, under the shard's lock.</summary>
    public void Inspect(Action<EntryRegistry> inspect)
    {
        using (_lock.Enter()) inspect(_registry);
    }

    /// <summary>Closes the shard, so that later reads and writes throw <see cref="ObjectDisposedException"/>.</summary>
    public void Close()
    {
        using (_lock.Enter()) _registry.Close();
    }

    /// <summary>Returns the pages of a closed shard to its shared budget, instead of <see cref="Dispose"/>.</summary>
    public void LeavePool() => _quota?.Leave();

    /// <summary>
    /// Releases the physical memory of the shard and of its whole page region. All shards that share the region must be
    /// closed first.
    /// </summary>
    public void Dispose() => _registry.Dispose();

    // Gets the pages for a write, or returns false if the entry is too large. The size calculation is skipped for a
    // short key and value (under 256 bytes and 16 KiB), which fit in even the smallest shard.
    private bool TryRequestPagesLocked(int keyLength, int valueLength)
    {
        if (valueLength > _limits.MaxValueBytes) return false;
        bool isCompact =
            valueLength <= EntryLayout.MaxCompactValueLength && keyLength <= EntryLayout.MaxCompactKeyLength;
        if (!isCompact) return _writer.TryRequestPages(keyLength, valueLength);

        _writer.RequestPages(keyLength + valueLength);
        return true;
    }

    private static bool LeavesTombstone(scoped in WriteOptions options, long now) =>
        options.Version > 0 && options.ExpiresAt > now;

    /// <summary>
    /// Handles the removal of a key that has no live entry. The removal may still store a tombstone, so that a delayed
    /// older write is rejected. An existing tombstone is replaced only by one that has a higher version or expires
    /// later.
    /// </summary>
    private WriteResult RemoveAbsentLocked(
        uint tombstone, scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        WriteResult notFound = new(WriteStatus.NotFound, 0);
        if (tombstone != 0)
        {
            ulong version = _memory.Version(tombstone);
            if (ConditionEvaluator.IsSuperseded(in options, version, isRemoval: true))
            {
                return options.When == Condition.IfNewer ? new(WriteStatus.ConditionFailed, version) : notFound;
            }

            if (options.Version == version && options.When == Condition.IfNewer)
            {
                notFound = new(notFound.Status, version);
            }

            if (options.Version == version && options.ExpiresAt <= _memory.ExpirationTime(tombstone)) return notFound;
        }

        if (!LeavesTombstone(in options, now) || !ConditionEvaluator.IsMet(in options, null)) return notFound;
        _writer.WriteTombstone(tombstone, key, in options, now);
        return notFound;
    }

    private int GetValueLengthLocked(scoped EntryKey key, long now)
    {
        uint entry = _registry.FindLive(key, now);
        return entry == 0 ? 0 : _memory.ReadShape(entry).ValueLength;
    }

    private bool IsValueGreater(scoped ReadOnlySpan<byte> prefix, scoped ReadOnlySpan<byte> value, uint entry)
    {
        EntryShape shape = _memory.ReadShape(entry);
        var payload = new PayloadReader(_memory, entry, in shape);
        payload.Skip(shape.KeyLength);
        int comparedLength = Math.Min(prefix.Length, shape.ValueLength);
        int order = payload.CompareWith(prefix[..comparedLength]);
        if (order == 0)
        {
            order = payload.CompareWith(value[..Math.Min(value.Length, shape.ValueLength - comparedLength)]);
        }

        return order == 0 ? prefix.Length + value.Length > shape.ValueLength : order > 0;
    }

    /// <summary>
    /// Sets an existing entry's version and expiration, in place if its header sections allow that, and otherwise by
    /// rewriting the entry. The caller must hold the shard's lock.
    /// </summary>
    /// <returns>The outcome. With <see cref="StoreOutcome.NoSpace"/>, the entry has been evicted.</returns>
    private StoreOutcome SetExpirationLocked(
        uint entry,
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        scoped in WriteOptions options,
        long expirationTime,
        long now)
    {
        EntryShape shape = _memory.ReadShape(entry);
        EntryInfo info = _memory.ReadInfo(entry, shape);
        WriteOptions updated = options with { Flags = info.Flags, IsMarked = info.IsMarked };
        var ranges = new PatchRanges(offset: 0, prefix);
        if (_writer.ChangeInPlace(entry, key, ranges, origin: 0, in updated, expirationTime, now) is { } inPlace)
        {
            return inPlace;
        }

        // Copy the value out and store the entry again, because its header does not have the right fields for the new
        // expiration. The statistics do not count this as a replacement.
        byte[] copy = BytePool.Shared.Rent(shape.ValueLength);
        Span<byte> value = copy.AsSpan(0, shape.ValueLength);
        _memory.TryCopyValue(entry, in shape, value);
        StoreOutcome outcome = _writer.Store(
            entry, key, prefix, value[prefix.Length..], in updated, expirationTime, now, changesOnlyExpiration: true);
        BytePool.Shared.Return(copy);
        // Count a write if the old entry was evicted to make space for its own copy. That eviction was counted, so
        // without the write, the entry count would no longer equal writes minus removals.
        if (outcome == StoreOutcome.Added) _registry.Counters.Writes++;
        if (outcome != StoreOutcome.NoSpace) return outcome;
        entry = _registry.FindLive(key, now);
        // There was no space to store the entry with its new expiration. Evict it, so that it does not stay in the
        // store with the old expiration.
        if (entry != 0) _registry.Remove(entry, key.Hash, RemovalReason.Evicted);
        return outcome;
    }
}
