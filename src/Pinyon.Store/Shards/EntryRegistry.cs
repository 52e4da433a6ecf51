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
/// Owns the data structures that track a shard's entries (index, eviction policy, timer wheel and tombstone queue) and
/// keeps them consistent with each other. Callers must hold the shard's lock.
/// </summary>
internal sealed unsafe class EntryRegistry : IDisposable
{
    // Every entry is in the index, in the eviction policy's queues and, if it expires, in the timer wheel. A tombstone
    // is in the tombstone queue instead of the policy's queues. Entries are inserted only by Add and AddTombstone,
    // change blocks only in Replace and Move, and are deleted only by Remove and TryEvict. These methods also update
    // the counters. Every change that lock-free readers can observe happens between the sequence lock's BeginWrite and
    // EndWrite.

    // Bounds the time that a write spends on timers that turn out not to have expired.
    private const int MaxStepsToFindExpired = 1_024;

    private readonly SequenceLock _sequence;
    private readonly SharedShardState _shared;
    private readonly long _initialPolicyBytes;
    private ShardCounters _counters;

    /// <summary>The time by which every expired entry that has been retained is due in the timer wheel again.</summary>
    private long _retainedUntil;

    /// <summary>The highest version of any entry that was evicted or has expired.</summary>
    private ulong _highestDroppedVersion;

    public EntryRegistry(in ShardLimits limits, PageSource source, SequenceLock sequence, SharedShardState shared)
    {
        _sequence = sequence;
        _shared = shared;
        var classes = new SizeClasses(limits.PageBytes, limits.PageCount);
        Memory = new EntryMemory(source.Region.Memory, classes);
        CountsEntries = limits.MaxEntries > 0;
        Charges = new ChargeCalculator(Memory, CountsEntries);
        long capacity = CountsEntries ? limits.MaxEntries : limits.BudgetBytes - limits.FixedBytes;
        var accessor = new PolicyEntryAccessor(Memory.Origin, Charges);
        Policy = EvictionPolicies.Create(limits.Eviction, accessor, capacity, limits.ExpectedEntries, shared.Midpoint);
        if (shared.EvictionScope is not EvictionScope.All)
        {
            Scoped = new ScopedPolicy(Policy, shared, Memory, Charges, CountsEntries);
            Policy = Scoped;
        }

        _initialPolicyBytes = Policy.OverheadBytes;
        OverheadBytes = limits.FixedBytes + _initialPolicyBytes;
        int plannedPages = (int)Math.Max((limits.BudgetBytes - OverheadBytes) / limits.PageBytes, 1);
        long plannedBytes = (long)plannedPages * limits.PageBytes;
        if (!CountsEntries) Policy.Capacity = plannedBytes;
        // A shard in a pool starts with only the page for its index, and asks the pool for more.
        PageLimit = limits.Pool is null ? plannedPages : 1;
        CapacityBytes = (long)PageLimit * limits.PageBytes;
        Allocator = new SlabAllocator(source, classes, PageLimit);
        Blocks = new EntryBlocks(Memory, Allocator);
        var directory = new VirtualMemoryRange(limits.DirectoryBytes, committedLength: 0);
        Index = new EntryIndex(limits.ShardBits, Memory, Allocator, directory);
        Wheel = new TimerWheel(Memory);
        ReadLog = new ReadLog(limits.ShardBits);
        Watermarks = shared.Watermarks;
        Tombstones = new TombstoneQueue(Memory, Watermarks, limits.MaxTombstoneBytes);
        Held = new HeldEntryTracker(Blocks, Charges, shared, plannedBytes / 2);
        _counters.Bytes = OverheadBytes;
    }

    public EntryMemory Memory { get; }

    public ChargeCalculator Charges { get; }

    public SlabAllocator Allocator { get; }

    public EntryBlocks Blocks { get; }

    public EntryIndex Index { get; }

    public IEvictionPolicy Policy { get; }

    /// <summary>The <see cref="Policy"/> if the store may not evict all entries, and otherwise null.</summary>
    public ScopedPolicy? Scoped { get; }

    /// <summary>The total size of the entries that may not be evicted, in bytes.</summary>
    public long UnevictableBytes => Scoped?.UnevictableBytes ?? 0;

    public TimerWheel Wheel { get; }

    public TombstoneQueue Tombstones { get; }

    public TombstoneWatermarks Watermarks { get; }

    /// <summary>Tracks the shard's uncommitted entries and pinned values.</summary>
    public HeldEntryTracker Held { get; }

    public HotKeySketch HotKeys { get; } = new();

    public ReadLog ReadLog { get; }

    public ref ShardCounters Counters => ref _counters;

    /// <summary>Whether the eviction policy's capacity is a number of entries instead of bytes.</summary>
    public bool CountsEntries { get; }

    /// <summary>
    /// The memory that the shard uses when it has no entries, in bytes: its fixed overhead and the eviction policy's
    /// initial tables.
    /// </summary>
    public long OverheadBytes { get; }

    /// <summary>The number of pages that the shard may currently use.</summary>
    public int PageLimit { get; private set; }

    /// <summary>The total size of all pages that the shard may currently use, in bytes.</summary>
    public long CapacityBytes { get; private set; }

    /// <summary>
    /// The memory that is charged for the shard's entries, in bytes. Includes uncommitted entries, and removed entries
    /// that are still pinned.
    /// </summary>
    public long Bytes => _counters.Bytes - OverheadBytes + Held.UnindexedBytes;

    /// <summary>
    /// The number of bytes by which the eviction policy's tables have grown since the policy was created.
    /// </summary>
    public long PolicyGrowthBytes => Policy.OverheadBytes - _initialPolicyBytes;

    /// <summary>
    /// The time of the last call to <see cref="RemoveExpired"/>. It stands in for the current time when the shard frees
    /// pages for another store, whose clock may differ.
    /// </summary>
    public long MaintenanceTime { get; private set; }

    /// <summary>Whether <see cref="RemoveExpired"/> reached its work limit, so expired entries may remain.</summary>
    public bool HasExpirationBacklog => Wheel.IsDue(MaintenanceTime);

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
        if (!IsClosed) _sequence.BeginWrite();
        IsClosed = true;
        Scoped?.Close();
    }

    public void ThrowIfClosed() => ObjectDisposedException.ThrowIf(IsClosed, this);

    /// <summary>
    /// Adds <paramref name="pages"/> to the shard's page limit. A negative number lowers the limit, by at most the
    /// allocator's available pages.
    /// </summary>
    public void ChangePageLimit(int pages)
    {
        if (pages >= 0) Allocator.UnreservePages(pages);
        else if (!Allocator.TryReservePages(-pages)) throw new InvalidOperationException("The pages are in use.");
        PageLimit += pages;
        CapacityBytes = (long)PageLimit * Memory.Classes.PageBytes;
    }

    /// <summary>Returns the entry or tombstone for a key. If that record has expired, removes it instead.</summary>
    /// <returns>The record's reference, or 0 if the key has no unexpired entry or tombstone.</returns>
    public uint Find(scoped EntryKey key, long now)
    {
        ThrowIfClosed();
        uint entry = Index.Find(key.Bytes, key.Hash);
        if (entry == 0 || Memory.GetExpirationOrNever(entry) > now) return entry;
        Remove(entry, key.Hash, RemovalReason.Expired);
        return 0;
    }

    /// <summary>Counts and reports an entry that expired before it could be stored.</summary>
    public void ReportExpiredWrite(scoped EntryKey key)
    {
        _counters.Expired++;
        _shared.EntryDropped?.Invoke(key, hasExpired: true, marker: 0);
    }

    /// <summary>Returns the unexpired entry for a key, or 0 if the key has no entry or only a tombstone.</summary>
    public uint FindLive(scoped EntryKey key, long now)
    {
        ThrowIfClosed();
        uint entry = Index.Find(key.Bytes, key.Hash);
        if (entry == 0) return 0;
        if (Memory.GetExpirationOrNever(entry) > now) return Memory.IsTombstone(entry) ? 0 : entry;
        TryRemoveExpired(entry, key.Hash);
        return 0;
    }

    private bool TryRemoveExpired(uint entry, ulong hash)
    {
        if (_shared.RetainsExpired(hash, Memory.ExpirationTime(entry))) return false;
        Remove(entry, hash, RemovalReason.Expired);
        return true;
    }

    /// <summary>Returns the memory usage and eviction policy charge of a new entry with the given block plan.</summary>
    public EntryWeight GetWeight(in BlockPlan plan)
    {
        long bytes = ChargeCalculator.Compute(in plan, Memory.Classes);
        return new(bytes, CountsEntries ? 1 : bytes);
    }

    /// <summary>
    /// Returns the memory usage and eviction policy charge of the key's current entry or tombstone, or zero if the key
    /// has neither.
    /// </summary>
    public EntryWeight GetWeight(scoped EntryKey key)
    {
        uint entry = Index.Find(key.Bytes, key.Hash);
        if (entry == 0) return default;
        BlockPlan plan = Memory.ReadShape(entry).PlanBlocks(Memory.Classes);
        return Memory.IsTombstone(entry) ? GetWeight(in plan) with { PolicyCharge = 0 } : GetWeight(in plan);
    }

    /// <summary>
    /// Adds a fully written entry to the index, the timer wheel and the eviction policy, which makes it visible to
    /// readers. The key must not be in the index already. <paramref name="isCopy"/> marks a copy of another store's
    /// entry.
    /// </summary>
    public void Add(uint entry, ulong hash, bool isCopy, long now)
    {
        Insert(entry, hash);
        _counters.Entries++;
        if (isCopy) Policy.AddCopy(entry, hash);
        else Policy.Add(entry, hash, now);
    }

    public void AddTombstone(uint entry, ulong hash)
    {
        Insert(entry, hash);
        Tombstones.Add(entry);
    }

    /// <summary>
    /// Replaces <paramref name="entry"/> with the fully written entry <paramref name="replacement"/> for the same key,
    /// and frees the old entry. The new entry inherits the old entry's position in the eviction policy.
    /// </summary>
    public void Replace(uint entry, uint replacement, ulong hash, long now)
    {
        int oldBytes = Charges.GetBytes(entry);
        int bytes = Charges.GetBytes(replacement);
        _counters.Bytes += bytes - oldBytes;
        UnscheduleExpiration(entry);
        Memory.CopyPolicyState(entry, replacement);
        try
        {
            _sequence.BeginWrite();
            Index.Replace(entry, replacement, hash);
            Held.Free(entry);
            _sequence.EndWrite();
        }
        catch (Exception error)
        {
            SequenceLock.StopProcess(error);
        }

        ScheduleExpiration(replacement);
        Policy.Move(entry, replacement);
        if (bytes == oldBytes || CountsEntries) Policy.RecordHit(replacement, hash, now);
        else Policy.Resize(replacement, oldBytes, hash, now);
        Scoped?.Reclassify(replacement, hash, now);
    }

    /// <summary>Tells the eviction policy that an entry's value or expiration was changed in place.</summary>
    public void RecordOverwrite(uint entry, ulong hash, long now)
    {
        Policy.RecordHit(entry, hash, now);
        Scoped?.Reclassify(entry, hash, now);
    }

    /// <summary>
    /// Removes an entry or tombstone from all of the shard's data structures and frees it. For an entry, increments the
    /// counter for <paramref name="reason"/>.
    /// </summary>
    public void Remove(uint entry, ulong hash, RemovalReason reason)
    {
        bool isTombstone = Memory.IsTombstone(entry);
        if (isTombstone && reason is RemovalReason.Expired or RemovalReason.Evicted) Tombstones.RaiseWatermark(entry);
        if (isTombstone) Tombstones.Remove(entry);
        else Policy.Remove(entry, hash);
        if (!isTombstone) CountRemoval(reason);
        bool isDropped = !isTombstone && reason is RemovalReason.Expired or RemovalReason.Evicted;
        if (isDropped) Drop(entry, hash, hasExpired: reason is RemovalReason.Expired);
        else UnlinkAndFree(entry, hash);
    }

    /// <summary>
    /// Evicts the entry that the eviction policy selects. The entry is counted as expired instead of evicted if it had
    /// already expired.
    /// </summary>
    /// <returns>False if there is no entry to evict.</returns>
    public bool TryEvict(long now)
    {
        Charges.BeginEviction();
        uint victim = Policy.Evict(now);
        if (victim == 0) return false;
        bool isExpired = Memory.GetExpirationOrNever(victim) <= now;
        CountRemoval(isExpired ? RemovalReason.Expired : RemovalReason.Evicted);
        Drop(victim, Charges.GetVictimHash(victim), isExpired);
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
        Remove(oldest, Memory.ComputeHash(oldest), RemovalReason.Evicted);
        _counters.TombstonesDroppedEarly++;
        return true;
    }

    /// <summary>
    /// Moves an entry to another block of the same size class during compaction, and updates all references to the
    /// entry.
    /// </summary>
    public void Move(uint from)
    {
        uint to = Blocks.CopyEntry(from);
        Index.Replace(from, to, Memory.ComputeHash(to));
        if (Memory.IsTombstone(to)) Tombstones.OnRelocated(to);
        else Policy.Move(from, to);
        if (Memory.ReadShape(to).Has(EntryLayout.TimerSection)) Wheel.OnRelocated(to);
        Allocator.Free(from);
    }

    public void ScheduleExpiration(uint entry)
    {
        if (Memory.ReadShape(entry).Has(EntryLayout.TimerSection)) Wheel.Schedule(entry);
    }

    public void UnscheduleExpiration(uint entry)
    {
        if (Memory.ReadShape(entry).Has(EntryLayout.TimerSection)) Wheel.Unschedule(entry);
    }

    /// <summary>
    /// Restarts an entry's time to idle because of a read at <paramref name="now"/>. Does nothing if the entry has no
    /// time to idle.
    /// </summary>
    public void RestartTimeToIdle(uint entry, ulong hash, long now)
    {
        EntryInfo info = Memory.ReadInfo(entry, Memory.ReadShape(entry));
        if (info.TimeToIdle == 0) return;

        long before = Memory.ExpirationTime(entry);
        PostponeExpiration(entry, Expiry.Compute(info.ExpiresAt, info.TimeToIdle, now));
        ReadLog.RecordIdleRestart(hash, info.TimeToIdle, before, Memory.ExpirationTime(entry));
    }

    /// <summary>
    /// Lets an entry stay idle for at least <paramref name="remaining"/> more milliseconds, within its time to idle and
    /// time to live. Does nothing if the entry has no time to idle.
    /// </summary>
    public void ExtendIdleTime(uint entry, long remaining, long now)
    {
        EntryInfo info = Memory.ReadInfo(entry, Memory.ReadShape(entry));
        if (info.TimeToIdle == 0) return;
        PostponeExpiration(entry, Expiry.Compute(info.ExpiresAt, Math.Min(remaining, info.TimeToIdle), now));
    }

    private void PostponeExpiration(uint entry, long expirationTime)
    {
        // Update the expiration time only if the new time is later, which it may not be if the caller read the clock
        // before another thread did. A later time needs no timer wheel update, because the wheel rechecks each entry
        // when it is due.
        if (expirationTime <= Memory.ExpirationTime(entry)) return;
        _sequence.BeginWrite();
        Memory.ExpirationTime(entry) = expirationTime;
        _sequence.EndWrite();
    }

    /// <summary>
    /// Advances the timer wheel to <paramref name="now"/> and removes expired entries. Also decays the hot key
    /// counters, and releases unused pages.
    /// </summary>
    /// <returns>The number of timer wheel steps taken, at most <paramref name="maxWork"/>.</returns>
    public int RemoveExpired(long now, int maxWork)
    {
        ThrowIfClosed();
        HotKeys.Decay(now);
        Allocator.ReleaseUnusedPages();
        MaintenanceTime = now;
        int work = 0;
        for (; work < maxWork && Wheel.Advance(now, out uint fired); work++)
        {
            if (fired != 0) RemoveOrReschedule(fired, now);
        }

        return work;
    }

    /// <inheritdoc cref="EntryStore.MayHaveEvicted"/>
    public bool MayHaveEvicted(ulong version) => _counters.Evicted > 0 && _highestDroppedVersion >= version;

    /// <summary>Returns whether the shard may still store an entry that has expired.</summary>
    public bool MayHaveExpired(long now) => Wheel.IsDue(now) || now < _retainedUntil;

    /// <summary>
    /// Copies the next entries of a scan that needs no tombstones, like <see cref="EntryIndex.CopyGroup"/>.
    /// </summary>
    public int CopyLiveEntries(ref ulong position, Span<uint> target)
    {
        // After mass removals, the index has little but tombstones. The eviction policy has none, and knows all other
        // entries unless some are unevictable.
        bool isSparse = _counters.Entries <= target.Length && Tombstones.Count > target.Length;
        return isSparse && Policy.CopyEntries(target) == _counters.Entries
            ? Index.SelectRemaining(ref position, target[..(int)_counters.Entries])
            : Index.CopyGroup(ref position, target);
    }

    /// <summary>Removes one expired entry or tombstone. Returns false if the timer wheel yields none.</summary>
    public bool TryRemoveExpired(long now)
    {
        if (Wheel.Count == 0) return false;
        for (int step = 0; step < MaxStepsToFindExpired && Wheel.Advance(now, out uint fired); step++)
        {
            if (fired != 0 && RemoveOrReschedule(fired, now)) return true;
        }

        return false;
    }

    // Handles an entry whose timer has fired, and returns whether it was removed. The entry has not expired if an
    // access restarted its time to idle after it was scheduled.
    private bool RemoveOrReschedule(uint entry, long now)
    {
        const int RetainedRetryMilliseconds = 100;
        bool hasExpired = Memory.ExpirationTime(entry) <= now;
        if (hasExpired && TryRemoveExpired(entry, Memory.ComputeHash(entry))) return true;
        if (hasExpired) _retainedUntil = Math.Max(_retainedUntil, now + RetainedRetryMilliseconds);
        Wheel.Schedule(entry, notBefore: hasExpired ? now + RetainedRetryMilliseconds : 0);
        return false;
    }

    /// <summary>
    /// Releases the physical memory of the shard's page region and index directory. The addresses stay mapped, because
    /// lock-free readers may still access them.
    /// </summary>
    public void Dispose()
    {
        Memory.Memory.DecommitAll();
        Index.DirectoryMemory.DecommitAll();
    }

    private void Insert(uint entry, ulong hash)
    {
        try
        {
            _sequence.BeginWrite();
            Index.Add(entry, hash);
            _sequence.EndWrite();
        }
        catch (Exception error)
        {
            SequenceLock.StopProcess(error);
        }

        ScheduleExpiration(entry);
        _counters.Bytes += Charges.GetBytes(entry);
    }

    private void UnlinkAndFree(uint entry, ulong hash)
    {
        UnscheduleExpiration(entry);
        _counters.Bytes -= Charges.GetBytes(entry);
        try
        {
            _sequence.BeginWrite();
            Index.Remove(entry, hash);
            Held.Free(entry);
            _sequence.EndWrite();
        }
        catch (Exception error)
        {
            SequenceLock.StopProcess(error);
        }
    }

    // Unlinks an expired or evicted entry, and then reports it. In the opposite order, a lock-free reader could still
    // get the value after the report, and cache it without ever being told to forget it.
    private void Drop(uint entry, ulong hash, bool hasExpired)
    {
        _highestDroppedVersion = Math.Max(_highestDroppedVersion, Memory.Version(entry));
        if (_shared.EntryDropped is not { } handler)
        {
            UnlinkAndFree(entry, hash);
            return;
        }

        EntryShape shape = Memory.ReadShape(entry);
        bool hasMarker = shape.Has(EntryLayout.MarkedBit) && shape.ValueLength > 0;
        int length = shape.KeyLength + (hasMarker ? 1 : 0);
        Span<byte> copy = stackalloc byte[length];
        _ = new PayloadReader(Memory, entry, in shape).TryCopyTo(copy);
        UnlinkAndFree(entry, hash);
        handler(new EntryKey(copy[..shape.KeyLength], hash), hasExpired, hasMarker ? copy[shape.KeyLength] : default);
    }

    private void CountRemoval(RemovalReason reason)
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
