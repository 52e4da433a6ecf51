using System.Buffers;
using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;
using Pinyon.Store.Expiration;
using Pinyon.Store.Index;
using Pinyon.Store.Observation;
using Pinyon.Store.Pages;
using Pinyon.Store.Removals;

namespace Pinyon.Store.Shards;

/// <summary>
/// An independent partition of an <see cref="EntryStore"/>, with its own share of the memory budget, its own index and
/// eviction policy, and its own lock.
/// </summary>
internal sealed class Shard : IDisposable
{
    // Writers take the shard's lock. Readers take no lock, and validate their reads with a sequence lock:
    //
    //   readers (lock-free)                                writers (one at a time)
    //       │    ▲                                             │
    //       │    └─ validate ─ ShardSequence ◄── increment ────┤
    //       ▼                                                  ▼
    //   EntryIndex ──────► entries in pages ◄───────────── ShardWriter: free space, write, publish
    //   directory, groups  (EntryMemory, SlotPages)        EntryRegister: keeps all structures consistent
    //       │                                               ├─ TimerWheel        finds expired entries
    //       └── recorded reads ──► HitRing ── in batches ─► └─ IEvictionPolicy   selects victims
    private readonly Lock _lock = new();
    private readonly HitRing _hits = new();
    private readonly EntryIndex _index;
    private readonly EntryMemory _memory;
    private readonly EntryRegister _register;
    private readonly ShardWriter _writer;
    private readonly PlaceRules _places;
    private readonly ShardLimits _limits;

    /// <summary>Creates an empty shard.</summary>
    /// <param name="limits">The shard's memory budget and other limits.</param>
    /// <param name="region">The region from which the shard rents pages.</param>
    /// <param name="number">The shard's index among the shards that share <paramref name="region"/>.</param>
    /// <param name="shared">The state that all shards of the store share.</param>
    public Shard(in ShardLimits limits, PageRegion region, short number, SharedParts shared)
    {
        _limits = limits;
        var sequence = new ShardSequence();
        _register = new EntryRegister(in limits, new PageSource(region, number), sequence, shared);
        _writer = new ShardWriter(_register, sequence, new ShardRoom(_register, sequence, _hits));
        _places = new PlaceRules(_register);
        _index = _register.Index;
        _memory = _register.Memory;
        Reader = new ShardReader(_lock, sequence, _hits, _register);
        Large = new LargeValues(_lock, _hits, _register, _writer, limits.MaxValueBytes);
    }

    /// <summary>The component that reads from this shard without taking its lock.</summary>
    public ShardReader Reader { get; }

    /// <summary>The component that writes large values incrementally and pins values for zero-copy reads.</summary>
    public LargeValues Large { get; }

    /// <summary>Whether any uncommitted entry or pinned value still uses the shard's memory.</summary>
    public bool IsHeld
    {
        get
        {
            lock (_lock) return !_register.Held.IsEmpty;
        }
    }

    /// <summary>
    /// Stores a value if it fits and the write's condition is met. Otherwise returns a result with the reason for the
    /// rejection.
    /// </summary>
    public WriteResult Write(
        scoped EntryKey key, scoped ReadOnlySpan<byte> value, scoped in WriteOptions options, long now)
    {
        bool canHold = CanHold(key.Bytes.Length, value.Length);
        lock (_lock)
        {
            uint place = _register.Find(key, now);
            uint entry = _places.AliveOf(place);
            if (!canHold)
            {
                _register.Counters.Refused++;
                return new(WriteStatus.TooLarge, _places.VersionOf(entry) ?? 0);
            }

            bool winsTie = _places.IsTie(in options, entry) && IsGreater(value, entry);
            if (_places.Refusal(in options, key, place, winsTie) is { } refusal) return refusal;
            long endsAt = Expiry.Of(options.ExpiresAt, options.Idle, now);
            if (endsAt <= now) return _writer.Forget(entry, key, in options);

            StoreOutcome outcome = _writer.Store(place, key, value, in options, endsAt, now);
            return _writer.Count(outcome, key, in options);
        }
    }

    public WriteResult Remove(scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        lock (_lock)
        {
            uint entry = _register.Find(key, now);
            if (_places.AliveOf(entry) == 0) return RemoveAbsentLocked(entry, key, in options, now);
            ulong version = _memory.Version(entry);
            if (!ConditionRule.Allows(in options, version) && !ConditionRule.IsTie(in options, version))
            {
                return new(WriteStatus.ConditionFailed, version);
            }

            _register.Drop(entry, key.Hash, RemovalReason.Removed);
            if (LeavesTombstone(in options, now)) _writer.Bury(0, key, in options, now);
            return new(WriteStatus.Removed, 0);
        }
    }

    public WriteResult Expire(scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        lock (_lock)
        {
            uint entry = _register.FindAlive(key, now);
            if (entry == 0) return new(WriteStatus.NotFound, 0);
            if (_places.Refusal(in options, key, entry, winsTie: false) is { } refusal) return refusal;

            long endsAt = Expiry.Of(options.ExpiresAt, options.Idle, now);
            if (endsAt <= now) _register.Drop(entry, key.Hash, RemovalReason.Expired);
            bool isStored = endsAt <= now || RenewLocked(entry, key, in options, endsAt, now);
            return isStored ? new(WriteStatus.Stored, options.Version) : new(WriteStatus.NotFound, 0);
        }
    }

    /// <summary>
    /// Copies the unexpired entries that match <paramref name="filter"/> from the bucket group at the scan cursor
    /// <paramref name="position"/> into <paramref name="pass"/>, and advances the cursor to the next group.
    /// </summary>
    /// <returns>The number of entries examined, including expired entries.</returns>
    public int Scan<TFilter>(ref ulong position, long now, ref TFilter filter, ScanPass pass)
        where TFilter : IEntryFilter, allows ref struct
    {
        Span<uint> group = stackalloc uint[IndexGroup.MaxEntries];
        pass.Begin(this);
        lock (_lock)
        {
            _register.ThrowIfClosed();
            int count = _index.CopyGroup(ref position, group);
            _index.Prefetch(group[..count]);
            foreach (uint entry in group[..count])
            {
                if (_memory.EndOf(entry) > now) pass.Offer(_memory, entry, ref filter);
            }

            return count;
        }
    }

    /// <summary>Copies a key's value for a scan. The read does not count as an access, a hit or a miss.</summary>
    /// <returns>False if the key has no entry, or the value is longer than <paramref name="target"/>.</returns>
    public bool TryCopyValue(scoped EntryKey key, long now, Span<byte> target, out EntryInfo info)
    {
        info = default;
        lock (_lock)
        {
            uint entry = _register.FindAlive(key, now);
            if (entry == 0) return false;
            EntryShape shape = _memory.Shape(entry);
            info = _memory.Info(entry, shape);
            return shape.ValueLength <= target.Length
                && _memory.TryCopyValue(entry, in shape, target[..shape.ValueLength]);
        }
    }

    /// <summary>Takes the shard's lock and removes entries that have expired by <paramref name="now"/>.</summary>
    /// <returns>The number of timer wheel steps taken, at most <paramref name="maxWork"/>.</returns>
    public int Reclaim(long now, int maxWork)
    {
        lock (_lock)
        {
            return _register.Reclaim(now, maxWork);
        }
    }

    /// <summary>
    /// Appends up to <paramref name="count"/> of the shard's most frequently read keys to <paramref name="target"/>.
    /// </summary>
    public void AddHottest(int count, long now, List<HotKey> target)
    {
        lock (_lock)
        {
            _register.ThrowIfClosed();
            _hits.Tell(_register.Policy, _register.HotKeys, _index, now);
            _register.HotKeys.Fade(now);
            foreach (HotEntry hot in _register.HotKeys.Top(count))
            {
                if (!_index.ContainsAlive(hot.Entry, hot.Hash)) continue;
                EntryShape shape = _memory.Shape(hot.Entry);
                byte[] key = new byte[shape.KeyLength];
                _ = new PayloadReader(_memory, hot.Entry, in shape).TryCopyTo(key);
                target.Add(new HotKey(key, hot.Rate));
            }
        }
    }

    public void AddTo(ref ShardCounters total)
    {
        lock (_lock)
        {
            total.Add(in _register.Counters);
            total.Bytes += _register.PolicyGrowth + _register.Held.Bytes;
            total.HeldBytes += _register.Held.Bytes;
            total.Tombstones += _register.Tombstones.Count;
            long misses = _hits.Misses;
            total.Misses += misses;
            total.Hits += _hits.Reads - misses;
            if (_register.Policy is not MidpointLruPolicy midpoint) return;
            total.MadeYoung += midpoint.MadeYoung;
            total.NotMadeYoung += midpoint.NotMadeYoung;
        }
    }

    /// <summary>
    /// Takes the shard's lock, verifies that its data structures agree, and adds a message to <paramref name="faults"/>
    /// for each inconsistency.
    /// </summary>
    public void Check(ICollection<string> faults)
    {
        lock (_lock) _register.Check(faults);
    }

    /// <summary>Closes the shard, so that later reads and writes throw <see cref="ObjectDisposedException"/>.</summary>
    public void Close()
    {
        lock (_lock) _register.Close();
    }

    /// <summary>
    /// Releases the physical memory of the shard and of its whole page region. All shards that share the region must be
    /// closed first.
    /// </summary>
    public void Dispose() => _register.Dispose();

    // Returns whether the value is within the size limit and the entry would fit in an empty shard. An entry whose
    // lengths fit in the compact header fits in even the smallest shard, so the full calculation is skipped for it.
    private bool CanHold(int keyLength, int valueLength)
    {
        if (valueLength > _limits.MaxValueBytes) return false;
        bool isCompact = valueLength <= EntryLayout.MaxShortValue && keyLength <= EntryLayout.MaxShortKey;
        return isCompact || _writer.CanHold(keyLength, valueLength);
    }

    private static bool LeavesTombstone(scoped in WriteOptions options, long now) =>
        options.Version > 0 && options.ExpiresAt > now;

    /// <summary>
    /// Handles the removal of a key that has no live entry. The removal may still add a tombstone, or replace the
    /// existing tombstone with one that has a higher version or expires later.
    /// </summary>
    private WriteResult RemoveAbsentLocked(
        uint tombstone, scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        WriteResult absent = new(WriteStatus.NotFound, 0);
        if (tombstone != 0)
        {
            ulong version = _memory.Version(tombstone);
            bool isOlder = options.Version < version;
            if (isOlder) return options.When == Condition.IfNewer ? new(WriteStatus.ConditionFailed, version) : absent;
            if (options.Version == version && options.When == Condition.IfNewer) absent = new(absent.Status, version);
            if (options.Version == version && options.ExpiresAt <= _memory.EndsAt(tombstone)) return absent;
        }

        if (!LeavesTombstone(in options, now) || !ConditionRule.Allows(in options, null)) return absent;
        _writer.Bury(tombstone, key, in options, now);
        return absent;
    }

    private bool IsGreater(scoped ReadOnlySpan<byte> value, uint entry)
    {
        EntryShape shape = _memory.Shape(entry);
        var payload = new PayloadReader(_memory, entry, in shape);
        payload.Skip(shape.KeyLength);
        int order = payload.CompareWith(value[..Math.Min(value.Length, shape.ValueLength)]);
        return order > 0 || (order == 0 && value.Length > shape.ValueLength);
    }

    /// <summary>
    /// Sets an existing entry's version and expiration, in place if its header sections allow that, and otherwise by
    /// rewriting the entry. The caller must hold the shard's lock.
    /// </summary>
    /// <returns>False if there was no space to rewrite the entry. In that case the entry is evicted.</returns>
    private bool RenewLocked(uint entry, scoped EntryKey key, scoped in WriteOptions options, long endsAt, long now)
    {
        EntryShape shape = _memory.Shape(entry);
        EntryInfo info = _memory.Info(entry, shape);
        WriteOptions renewed = options with { Flags = info.Flags, Mark = info.Mark };
        if (_writer.TryRenew(entry, in renewed, endsAt))
        {
            _register.Policy.Hit(entry, key.Hash, now);
            return true;
        }

        // The new expiration needs different header sections, so copy the value out and store the entry again. The
        // statistics do not count this as a replacement.
        byte[] copy = ArrayPool<byte>.Shared.Rent(shape.ValueLength);
        Span<byte> value = copy.AsSpan(0, shape.ValueLength);
        _memory.TryCopyValue(entry, in shape, value);
        StoreOutcome outcome = _writer.Store(entry, key, value, in renewed, endsAt, now);
        ArrayPool<byte>.Shared.Return(copy);
        // Freeing space evicted the entry and it was then added again, so count a write to keep the statistics
        // balanced.
        if (outcome == StoreOutcome.Added) _register.Counters.Writes++;
        if (outcome != StoreOutcome.NoRoom) return true;
        entry = _register.FindAlive(key, now);
        // Evict the entry, because it must not stay in the store with its old expiration.
        if (entry != 0) _register.Drop(entry, key.Hash, RemovalReason.Evicted);
        return false;
    }
}
