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
/// Owns the data structures that track a shard's entries (index, eviction policy, timer wheel and tombstone queue) and
/// keeps them consistent with each other. Callers must hold the shard's lock.
/// </summary>
internal sealed unsafe class EntryRegister : IDisposable
{
    // Every entry is in the index, in the eviction policy's queues and, if it expires, in the timer wheel. A tombstone
    // is in the tombstone queue instead of the policy's queues. Entries are inserted only by Add and AddTombstone,
    // change blocks only in Replace and Move, and are deleted only by Remove and TryEvict. These methods also update
    // the counters. Every change that lock-free readers can observe happens between the sequence lock's BeginWrite and
    // EndWrite.
    private readonly ShardSequence _sequence;
    private readonly Charge _charge;
    private readonly long _policyBytes;
    private ShardCounters _counters;

    public EntryRegister(in ShardLimits limits, PageSource source, ShardSequence sequence, SharedParts shared)
    {
        _sequence = sequence;
        var classes = new SizeClasses(limits.PageBytes, limits.Pages);
        Memory = new EntryMemory(source.Region.Memory, classes);
        CountsEntries = limits.MaxEntries > 0;
        _charge = new Charge(Memory, CountsEntries);
        long capacity = CountsEntries ? limits.MaxEntries : limits.BudgetBytes - limits.FixedBytes;
        var seen = new PolicyEntries(Memory.Origin, _charge);
        Policy = EvictionPolicies.Create(limits.Eviction, seen, capacity, limits.ExpectedEntries, shared.Midpoint);
        _policyBytes = Policy.OverheadBytes;
        EmptyBytes = limits.FixedBytes + _policyBytes;
        int pages = (int)((limits.BudgetBytes - EmptyBytes) / limits.PageBytes);
        CapacityBytes = (long)pages * limits.PageBytes;
        if (!CountsEntries) Policy.Capacity = CapacityBytes;
        Pages = new SlotPages(source, classes, pages);
        Slots = new EntrySlots(Memory, Pages);
        Index = new EntryIndex(limits.ShardBits, Memory, Pages, new Reservation(limits.DirectoryBytes));
        Wheel = new TimerWheel(Memory);
        Floors = shared.Floors;
        Tombstones = new Tombstones(Memory, Floors, limits.TombstoneBytes);
        Held = new HeldEntries(Slots, _charge, shared, CapacityBytes / 2);
        _counters.Bytes = EmptyBytes;
    }

    public EntryMemory Memory { get; }

    public SlotPages Pages { get; }

    public EntrySlots Slots { get; }

    public EntryIndex Index { get; }

    public IEvictionPolicy Policy { get; }

    public TimerWheel Wheel { get; }

    public Tombstones Tombstones { get; }

    public Floors Floors { get; }

    /// <summary>Tracks the shard's uncommitted entries and pinned values.</summary>
    public HeldEntries Held { get; }

    public HotKeySketch HotKeys { get; } = new();

    public ref ShardCounters Counters => ref _counters;

    /// <summary>Whether the eviction policy's capacity is a number of entries instead of bytes.</summary>
    public bool CountsEntries { get; }

    /// <summary>
    /// The memory that the shard uses when it has no entries, in bytes: its fixed overhead and the eviction policy's
    /// initial tables.
    /// </summary>
    public long EmptyBytes { get; }

    /// <summary>The total size of all pages that the shard may use, in bytes.</summary>
    public long CapacityBytes { get; }

    /// <summary>
    /// The memory that is charged for the shard's entries, in bytes. Includes uncommitted entries, and removed entries
    /// that are still pinned.
    /// </summary>
    public long Bytes => _counters.Bytes - EmptyBytes + Held.Bytes;

    /// <summary>
    /// The number of bytes by which the eviction policy's tables have grown since the policy was created.
    /// </summary>
    public long PolicyGrowth => Policy.OverheadBytes - _policyBytes;

    /// <summary>
    /// Whether the shard was closed because the store is being disposed. A closed shard rejects further operations.
    /// </summary>
    public bool IsClosed { get; private set; }

    /// <summary>
    /// Marks the shard as closed. The sequence lock is left in the writing state permanently, so every later lock-free
    /// read fails validation.
    /// </summary>
    public void Close()
    {
        if (!IsClosed) _sequence.BeginChange();
        IsClosed = true;
    }

    public void ThrowIfClosed() => ObjectDisposedException.ThrowIf(IsClosed, this);

    /// <summary>Returns the entry or tombstone for a key. If that record has expired, removes it instead.</summary>
    /// <returns>The record's reference, or 0 if the key has no unexpired entry or tombstone.</returns>
    public uint Find(scoped EntryKey key, long now)
    {
        ThrowIfClosed();
        uint entry = Index.Find(key.Bytes, key.Hash);
        if (entry == 0 || Memory.EndOf(entry) > now) return entry;
        Drop(entry, key.Hash, RemovalReason.Expired);
        return 0;
    }

    /// <summary>Returns the unexpired entry for a key, or 0 if the key has no entry or only a tombstone.</summary>
    public uint FindAlive(scoped EntryKey key, long now)
    {
        uint entry = Find(key, now);
        return entry != 0 && Memory.IsTombstone(entry) ? 0 : entry;
    }

    /// <summary>Returns the memory usage and eviction policy charge of a new entry with the given block plan.</summary>
    public Weight WeightOf(in SlotPlan plan)
    {
        long bytes = Charge.Of(in plan, Memory.Classes);
        return new(bytes, CountsEntries ? 1 : bytes);
    }

    /// <summary>
    /// Returns the memory usage and eviction policy charge of the key's current entry or tombstone, or zero if the key
    /// has neither.
    /// </summary>
    public Weight WeightOf(scoped EntryKey key)
    {
        uint entry = Index.Find(key.Bytes, key.Hash);
        if (entry == 0) return default;
        SlotPlan plan = Memory.Shape(entry).Spread(Memory.Classes);
        return Memory.IsTombstone(entry) ? WeightOf(in plan) with { Charged = 0 } : WeightOf(in plan);
    }

    /// <summary>
    /// Adds a fully written entry to the index, the timer wheel and the eviction policy, which makes it visible to
    /// readers. The key must not be in the index already.
    /// </summary>
    public void Add(uint entry, ulong hash, long now)
    {
        Enter(entry, hash);
        _counters.Entries++;
        Policy.Add(entry, hash, now);
    }

    public void AddTombstone(uint entry, ulong hash)
    {
        Enter(entry, hash);
        Tombstones.Add(entry);
    }

    /// <summary>
    /// Replaces <paramref name="entry"/> with the fully written entry <paramref name="other"/> for the same key, and
    /// frees the old entry. The new entry inherits the old entry's position in the eviction policy.
    /// </summary>
    public void Replace(uint entry, uint other, ulong hash, long now)
    {
        int charge = ((IEntryFacts)_charge).Charge(entry);
        _counters.Bytes += _charge.Bytes(other) - _charge.Bytes(entry);
        Unarm(entry);
        Memory.CopyLinks(entry, other);
        _sequence.BeginChange();
        Index.Replace(entry, other, hash);
        Held.Free(entry);
        _sequence.EndChange();
        Arm(other);
        Policy.Move(entry, other);
        if (((IEntryFacts)_charge).Charge(other) != charge) Policy.Resize(other, charge, hash, now);
        else Policy.Hit(other, hash, now);
    }

    /// <summary>
    /// Removes an entry or tombstone from all of the shard's data structures and frees it. For an entry, increments the
    /// counter for <paramref name="reason"/>.
    /// </summary>
    public void Drop(uint entry, ulong hash, RemovalReason reason)
    {
        bool isTombstone = Memory.IsTombstone(entry);
        if (isTombstone) Tombstones.Remove(entry);
        else Policy.Remove(entry, hash);
        Leave(entry, hash);
        if (!isTombstone) Count(reason);
    }

    /// <summary>
    /// Evicts the entry that the eviction policy selects. The entry is counted as expired instead of evicted if it had
    /// already expired.
    /// </summary>
    /// <returns>False if there is no entry to evict.</returns>
    public bool TryEvict(long now)
    {
        _charge.BeginEviction();
        uint victim = Policy.Evict(now);
        if (victim == 0) return false;
        bool isOver = Memory.EndOf(victim) <= now;
        Leave(victim, _charge.HashOfVictim(victim));
        Count(isOver ? RemovalReason.Expired : RemovalReason.Evicted);
        return true;
    }

    /// <summary>
    /// Drops the oldest tombstone before it expires, and raises its key's tombstone watermark to the tombstone's
    /// version.
    /// </summary>
    /// <returns>False if there are no tombstones.</returns>
    public bool TryDropTombstone()
    {
        uint oldest = Tombstones.Oldest;
        if (oldest == 0) return false;
        Tombstones.RaiseFloor(oldest);
        Drop(oldest, Memory.HashOf(oldest), RemovalReason.Evicted);
        _counters.TombstonesDroppedEarly++;
        return true;
    }

    /// <summary>
    /// Moves an entry to another block of the same size class during compaction, and updates all references to the
    /// entry.
    /// </summary>
    public void Move(uint from)
    {
        uint to = Slots.CopyEntry(from);
        Index.Replace(from, to, Memory.HashOf(to));
        if (Memory.IsTombstone(to)) Tombstones.Moved(to);
        else Policy.Move(from, to);
        if (Memory.Shape(to).Has(EntryLayout.Times)) Wheel.Move(to);
        Pages.Free(from);
    }

    public void Arm(uint entry)
    {
        if (Memory.Shape(entry).Has(EntryLayout.Times)) Wheel.Arm(entry);
    }

    public void Unarm(uint entry)
    {
        if (Memory.Shape(entry).Has(EntryLayout.Times)) Wheel.Disarm(entry);
    }

    /// <summary>
    /// Restarts an entry's time to idle at <paramref name="now"/>. Does nothing if the entry has no time to idle.
    /// </summary>
    public void Touch(uint entry, long now)
    {
        EntryInfo info = Memory.Info(entry, Memory.Shape(entry));
        if (info.Idle == 0) return;

        // Only extend the expiration time, so the timer wheel needs no update. A caller with an older clock reading has
        // no effect.
        long endsAt = Expiry.Of(info.ExpiresAt, info.Idle, now);
        if (endsAt <= Memory.EndsAt(entry)) return;
        _sequence.BeginChange();
        Memory.EndsAt(entry) = endsAt;
        _sequence.EndChange();
    }

    /// <summary>
    /// Advances the timer wheel to <paramref name="now"/> and removes expired entries. Also decays the hot key
    /// counters.
    /// </summary>
    /// <returns>The number of timer wheel steps taken, at most <paramref name="maxWork"/>.</returns>
    public int Reclaim(long now, int maxWork)
    {
        ThrowIfClosed();
        HotKeys.Fade(now);
        int work = 0;
        for (; work < maxWork && Wheel.Advance(now, out uint fired); work++)
        {
            if (fired == 0) continue;
            if (Memory.EndsAt(fired) <= now) Drop(fired, Memory.HashOf(fired), RemovalReason.Expired);
            // An access extended the entry's time to idle after it was scheduled, so schedule it again.
            else Wheel.Arm(fired);
        }

        return work;
    }

    /// <summary>
    /// Releases the physical memory of the shard's page region and index directory. The addresses stay mapped, because
    /// lock-free readers may still access them.
    /// </summary>
    public void Dispose()
    {
        Memory.Memory.Empty();
        Index.DirectoryMemory.Empty();
    }

    /// <summary>
    /// Verifies that all of the shard's data structures agree, and adds a message to <paramref name="faults"/> for each
    /// inconsistency. Intended for tests.
    /// </summary>
    public void Check(ICollection<string> faults) => new ShardCheck(this, faults).Run(_charge);

    private void Enter(uint entry, ulong hash)
    {
        _sequence.BeginChange();
        Index.Add(entry, hash);
        _sequence.EndChange();
        Arm(entry);
        _counters.Bytes += _charge.Bytes(entry);
    }

    private void Leave(uint entry, ulong hash)
    {
        Unarm(entry);
        _counters.Bytes -= _charge.Bytes(entry);
        _sequence.BeginChange();
        Index.Remove(entry, hash);
        Held.Free(entry);
        _sequence.EndChange();
    }

    private void Count(RemovalReason reason)
    {
        _counters.Entries--;
        switch (reason)
        {
            case RemovalReason.Evicted: _counters.Evicted++; break;
            case RemovalReason.Expired: _counters.Expired++; break;
            case RemovalReason.Replaced: _counters.Replaced++; break;
            default: _counters.Removed++; break;
        }
    }
}
