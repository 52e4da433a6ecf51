using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Removals;

namespace Pinyon.Store.Shards;

/// <summary>
/// Writes entries, tombstones and uncommitted entries into one shard. Callers must hold the shard's lock.
/// </summary>
/// <param name="register">The shard's entries and the data structures that track them.</param>
/// <param name="sequence">The sequence lock that signals changes to lock-free readers.</param>
/// <param name="room">Frees space before each write.</param>
internal sealed class ShardWriter(EntryRegister register, ShardSequence sequence, ShardRoom room)
{
    // A write frees space, allocates blocks, fills them while readers cannot reach them, and then publishes the entry
    // through the registry. The exception is a new value of the same size class as the old value, which is overwritten
    // in place.
    private readonly EntryRegister _register = register;
    private readonly ShardSequence _sequence = sequence;
    private readonly ShardRoom _room = room;
    private readonly EntrySlots _slots = register.Slots;
    private readonly EntryMemory _memory = register.Memory;

    /// <summary>
    /// Returns whether an entry with the given key and value lengths would fit in the shard if the shard were empty.
    /// </summary>
    public bool CanHold(int keyLength, int valueLength) =>
        EntryShape.Of(keyLength, valueLength, ShardLimits.AllBlocks, _memory.Classes)
            .Spread(_memory.Classes)
            .FitsAlone((int)(_register.CapacityBytes / _memory.Classes.PageBytes));

    /// <summary>Stores a value, replacing the key's current entry or tombstone if there is one.</summary>
    /// <param name="place">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="key">The key to write.</param>
    /// <param name="value">The value. It must be small enough to fit in an empty shard.</param>
    /// <param name="options">The new entry's version, flags and expiration.</param>
    /// <param name="endsAt">
    /// The expiration time that results from <paramref name="options"/>, in milliseconds. Must be after
    /// <paramref name="now"/>.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public StoreOutcome Store(
        uint place,
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> value,
        scoped in WriteOptions options,
        long endsAt,
        long now)
    {
        var shape = EntryShape.Of(key.Bytes.Length, value.Length, in options, _memory.Classes);
        SlotPlan plan = shape.Spread(_memory.Classes);
        if (place != 0 && CanRewrite(place, in plan))
        {
            _register.Unarm(place);
            _sequence.BeginChange();
            _memory.WriteHead(place, in shape, in options, endsAt);
            _slots.Fill(place, in shape, key.Bytes, value);
            _sequence.EndChange();
            _register.Arm(place);
            _register.Policy.Hit(place, key.Hash, now);
            return StoreOutcome.Replaced;
        }

        if (!_room.CouldHold(in plan, key.Hash)) return StoreOutcome.NoRoom;
        bool replaces = place != 0;
        if (replaces && !_room.HasPages(in plan, key.Hash)) PrepareToReplace(place, key.Hash, now);
        if (!_room.Make(in plan, key, _register.WeightOf(in plan), replaces, now)) return StoreOutcome.NoRoom;

        // Readers cannot reach the new blocks yet, so they are filled outside the sequence lock, and a slow copy does
        // not make readers retry.
        uint target = _slots.Take(in shape, in plan);
        _memory.WriteHead(target, in shape, in options, endsAt);
        _slots.Fill(target, in shape, key.Bytes, value);
        return Publish(target, key, replaces, now);
    }

    /// <summary>
    /// Stores a tombstone for a key that has no live entry. If the tombstone does not fit, raises the key's tombstone
    /// watermark instead.
    /// </summary>
    /// <param name="replaced">The key's older tombstone, which is removed, or 0 if there is none.</param>
    /// <param name="key">The removed key.</param>
    /// <param name="options">The tombstone's version, flags, marked bit and expiration time.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public void Bury(uint replaced, scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        if (replaced != 0) _register.Drop(replaced, key.Hash, RemovalReason.Replaced);

        WriteOptions lasting = options with { Idle = 0 };
        var shape = EntryShape.Of(key.Bytes.Length, 0, in lasting, _memory.Classes);
        shape = shape with { State = shape.State | EntryLayout.Tombstone };
        SlotPlan plan = shape.Spread(_memory.Classes);
        long charge = Charge.Of(in plan, _memory.Classes);
        bool fits = _register.Tombstones.CanHold(charge);
        while (fits && !_register.Tombstones.HasRoom(charge)) _register.TryDropTombstone();
        Weight added = new(charge, 0);
        if (!fits || !_room.Make(in plan, key, added, replaces: false, now))
        {
            _register.Floors.Raise(_register.Floors.NumberOf(key.Bytes), options.Version);
            _register.Counters.TombstonesDroppedEarly++;
            return;
        }

        uint target = _slots.Take(in shape, in plan);
        _memory.WriteHead(target, in shape, in lasting, options.ExpiresAt);
        _slots.Fill(target, in shape, key.Bytes, []);
        _register.AddTombstone(target, key.Hash);
    }

    /// <summary>
    /// Allocates the blocks of an uncommitted entry, whose value the caller will write incrementally, and writes its
    /// key.
    /// </summary>
    /// <returns>The entry's reference, or 0 if other uncommitted or pinned entries use too much memory.</returns>
    public uint BeginDraft(scoped EntryKey key, int valueLength, long now)
    {
        // The entry's expiration and flags are not known until it is committed, so allocate every optional header
        // section.
        WriteOptions allBlocks = ShardLimits.AllBlocks;
        var shape = EntryShape.Of(key.Bytes.Length, valueLength, in allBlocks, _memory.Classes);
        SlotPlan plan = shape.Spread(_memory.Classes);
        long charge = Charge.Of(in plan, _memory.Classes);
        if (!_room.CouldHold(in plan, key.Hash) || !_register.Held.TryTakeForDraft(charge)) return 0;
        if (!_room.Make(in plan, key, new(charge, 0), replaces: false, now))
        {
            _register.Held.GiveBackOfDraft(charge);
            return 0;
        }

        uint draft = _slots.Take(in shape, in plan);
        _memory.WriteHead(draft, in shape, in allBlocks, Expiry.Never);
        _slots.Fill(draft, in shape, key.Bytes, []);
        _register.Held.AddDraft(draft);
        return draft;
    }

    /// <summary>
    /// Commits a completely filled uncommitted entry: writes its metadata and adds it to the index, replacing the key's
    /// current entry or tombstone.
    /// </summary>
    /// <param name="draft">The entry to commit. It stays uncommitted if there is no space for it in the index.</param>
    /// <param name="replaces">Whether the key currently has an entry or a tombstone.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="options">The entry's version, flags and expiration.</param>
    /// <param name="endsAt">
    /// The expiration time that results from <paramref name="options"/>, in milliseconds. Must be after
    /// <paramref name="now"/>.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public StoreOutcome PublishDraft(
        uint draft, bool replaces, scoped EntryKey key, scoped in WriteOptions options, long endsAt, long now)
    {
        EntryShape shape = _memory.Shape(draft);
        SlotPlan plan = shape.Spread(_memory.Classes);
        // The entry's bytes were charged to the budget when it was allocated, so add only its policy charge.
        Weight added = _register.WeightOf(in plan) with { Bytes = 0 };
        SlotPlan none = SlotPlan.None;
        if (!_room.Make(in none, key, added, replaces, now)) return StoreOutcome.NoRoom;

        shape = shape with { State = shape.State | (options.Mark ? EntryLayout.Mark : 0) };
        _memory.WriteHead(draft, in shape, in options, endsAt);
        _register.Held.RemoveDraft(draft);
        return Publish(draft, key, replaces, now);
    }

    /// <summary>Frees the memory of an uncommitted entry that will not be committed.</summary>
    public void DiscardDraft(uint draft)
    {
        _register.Held.RemoveDraft(draft);
        _slots.Free(draft);
    }

    /// <summary>
    /// Handles a write whose expiration time has already passed: removes the key's current entry, if any, and stores
    /// nothing. The write is reported as stored and counted as expired.
    /// </summary>
    public WriteResult Forget(uint replaced, scoped EntryKey key, scoped in WriteOptions options)
    {
        _register.Counters.Writes++;
        if (replaced == 0)
        {
            _register.Counters.Expired++;
        }
        else
        {
            _register.Counters.Replaced++;
            _register.Drop(replaced, key.Hash, RemovalReason.Expired);
        }

        return new(WriteStatus.Stored, options.Version);
    }

    /// <summary>
    /// Updates the shard's statistics for the outcome of a write, and converts the outcome to the caller's
    /// <see cref="WriteResult"/>.
    /// </summary>
    public WriteResult Count(StoreOutcome outcome, scoped EntryKey key, scoped in WriteOptions options)
    {
        if (outcome == StoreOutcome.NoRoom)
        {
            _register.Counters.Refused++;
            uint entry = _register.Index.Find(key.Bytes, key.Hash);
            bool isThere = entry != 0 && !_memory.IsTombstone(entry);
            return new(WriteStatus.TooLarge, isThere ? _memory.Version(entry) : 0);
        }

        _register.Counters.Writes++;
        if (outcome == StoreOutcome.Replaced) _register.Counters.Replaced++;
        return new(WriteStatus.Stored, options.Version);
    }

    /// <summary>
    /// Updates an entry's version and expiration in place, if the entry has the required header sections.
    /// </summary>
    /// <returns>False if the entry needs different header sections. In that case the entry is unchanged.</returns>
    public bool TryRenew(uint entry, scoped in WriteOptions options, long endsAt)
    {
        EntryShape shape = _memory.Shape(entry);
        var wanted = EntryShape.Of(shape.KeyLength, shape.ValueLength, in options, _memory.Classes);
        // A large entry may keep header sections that it does not need, because dropping them would mean copying the
        // value. This requires the idle section: without it, the timer section could not distinguish "never expires"
        // from the maximum time to live.
        bool isLong = shape.Has(EntryLayout.Long) && shape.Has(EntryLayout.Idle);
        bool fits = isLong ? (wanted.State & ~shape.State) == 0 : wanted.State == shape.State;
        if (!fits) return false;
        _register.Unarm(entry);
        _sequence.BeginChange();
        _memory.WriteHead(entry, in shape, in options, endsAt);
        _sequence.EndChange();
        _register.Arm(entry);
        return true;
    }

    private bool CanRewrite(uint entry, in SlotPlan plan)
    {
        if (plan.HasPieces || _memory.IsTombstone(entry) || _register.Held.IsPinned(entry)) return false;
        SlotPlan present = _memory.Shape(entry).Spread(_memory.Classes);
        return !present.HasPieces && present.SizeClass == plan.SizeClass;
    }

    /// <summary>
    /// Prepares to overwrite an entry when pages are scarce. An entry with segments is removed first to free its pages.
    /// Any other entry is marked as recently used, so that other entries are evicted before it.
    /// </summary>
    private void PrepareToReplace(uint place, ulong hash, long now)
    {
        if (_memory.IsTombstone(place)) return;

        // Remove a large old value before allocating the new one, because holding both could evict many other entries.
        // The key is briefly absent instead.
        if (_memory.Shape(place).Spread(_memory.Classes).HasPieces) _register.Drop(place, hash, RemovalReason.Replaced);
        else _register.Policy.Hit(place, hash, now);
    }

    private StoreOutcome Publish(uint written, scoped EntryKey key, bool replaces, long now)
    {
        // Look up the key again, because freeing space may have moved or evicted its current entry.
        uint place = replaces ? _register.Index.Find(key.Bytes, key.Hash) : 0;
        if (place != 0 && !_memory.IsTombstone(place))
        {
            _register.Replace(place, written, key.Hash, now);
            return StoreOutcome.Replaced;
        }

        if (place != 0) _register.Drop(place, key.Hash, RemovalReason.Replaced);
        _register.Add(written, key.Hash, now);
        return StoreOutcome.Added;
    }
}
