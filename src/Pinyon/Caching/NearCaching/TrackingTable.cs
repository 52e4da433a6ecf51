using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Entries;
using Pinyon.Placement;

namespace Pinyon.NearCaching;

/// <summary>
/// Tracks which members have this node's keys in their near caches, and which keys must not be cached at the moment
/// because they are being written.
/// </summary>
internal sealed class TrackingTable : IDisposable
{
    // A get can grant the requesting member (the holder) permission to cache the entry. Such a get can race with a
    // write of the same key. The key's lock (see KeyLockTable) orders the two. Most writes find no holder, and keep
    // that lock until they are applied. A write that waits marks the key's stripe of this table instead:
    //
    //   get    register the holder │ read the store │ reply with a grant
    //   write                      │ mark the stripe │ invalidate the holders │ apply │ acknowledge │ unmark
    //
    //   Get first:     the write finds the holder and invalidates it, even if the get's reply has not arrived yet.
    //   Write first:   the get finds the mark, and is served without a grant.
    //   After unmark:  the get reads the new value.
    //
    // So a get must register the holder before reading the store, and a write must set the mark before collecting the
    // holders. The mark applies to the whole stripe, so a write takes two short locks and allocates nothing for
    // untracked keys. The trade-off is that the stripe's other keys get no grants during the write.
    //
    // Balance. Near caching saves reads but makes writes more expensive, so each key has a balance. A read at the owner
    // adds one; a write subtracts one, plus one per holder to invalidate. Entries are granted only while the balance is
    // positive. A write-heavy key is therefore never near-cached, while a read-heavy key is granted again after as many
    // reads as the write cost.
    //
    // Memory. The tables of all groups share one budget, and each stripe is charged for its capacity. A record with
    // holders is never dropped, so a full budget refuses new keys, those with the lowest priority first:
    //
    //   1/2   repeated reads
    //   3/4   grants for L1 that outlast a near-cache entry
    //   7/8   other grants for L1
    //   all   hot keys
    //
    // A group has one record for each of its entries, and a sixteenth of these limits in addition. Its missing and
    // evicted keys therefore cannot fill the budget.
    //
    // Keys are identified by a 64-bit hash with a secret per-process seed, so a client cannot provoke collisions. The
    // probability of any collision among n tracked keys is n² / 2^65, or 3 × 10^-8 for a million tracked keys.

    /// <summary>The memory of one slot of a stripe's dictionary, in bytes.</summary>
    public const long BytesPerRecord = 44;

    /// <summary>The number of calls of <see cref="Sweep"/> that cover all stripes.</summary>
    public const int SweepsPerCycle = KeyLockTable.StripeCount;

    // A stripe is scanned and copied under a key lock, so it has at most a few thousand records.
    private const int MaxStripes = 1024;
    private const int RecordsPerStripe = 1024;

    /// <summary>A dictionary that grows by one step gains less than its capacity plus this many slots.</summary>
    private const int GrowthMargin = 7;

    private const int SurplusRecordsDivisor = 16;
    private const int MaxBalance = 4;
    private const int MinBalance = -256;

    /// <summary>The dictionary of all stripes without records. It has no capacity, so nothing is added to it.</summary>
    private static readonly Dictionary<ulong, TrackingRecord> NoRecords = [];

    private readonly Stripe[] _stripes;
    private readonly MemoryBudget _memory;
    private readonly Func<long> _countEntries;
    private long _entries;
    private long _refusals;
    private int _count;
    private int _sweepCursor;
    private bool _isDisposed;

    /// <summary>Creates an empty tracking table.</summary>
    /// <param name="memory">The budget that the tables of all groups share.</param>
    /// <param name="keyLocks">The locks under which keys are written. Each guards one or more stripes.</param>
    /// <param name="countEntries">Returns the number of the group's entries on this node.</param>
    public TrackingTable(MemoryBudget memory, KeyLockTable keyLocks, Func<long> countEntries)
    {
        long maxRecords = memory.MaxBytes / BytesPerRecord;
        long wanted = Math.Clamp(maxRecords / RecordsPerStripe, KeyLockTable.StripeCount, MaxStripes);
        int count = 1 << BitOperations.Log2((ulong)wanted);
        _stripes = [.. Enumerable.Range(0, count).Select(index => new Stripe(keyLocks.GetLock((ulong)index)))];
        _memory = memory;
        _countEntries = countEntries;
    }

    /// <summary>The number of records in the table, including expired records that have not been swept yet.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The number of grants that were refused because there was no space for a record.</summary>
    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>
    /// Decides whether a member may put a key in its near cache and, if so, registers the member as a lease holder.
    /// Call this method before reading the value from the store.
    /// </summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="slot">The key's slot.</param>
    /// <param name="holderBit">The bit that identifies the member's read lease.</param>
    /// <param name="reason">The reason with the highest priority that applies.</param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    /// <param name="readWeight">The amount that this read adds to the key's balance.</param>
    /// <returns>True if the member may cache the entry.</returns>
    public bool TryGrant(ulong keyHash, int slot, ulong holderBit, GrantReason reason, long now, int readWeight = 1)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash);
            if (Unsafe.IsNullRef(ref record))
            {
                if (reason is GrantReason.None) return false;
                if (!TryMakeSpace(stripe, reason, now))
                {
                    Interlocked.Increment(ref _refusals);
                    return false;
                }

                Interlocked.Increment(ref _count);
                record = ref CollectionsMarshal.GetValueRefOrAddDefault(stripe.Records, keyHash, out _);
                record = record with { Slot = (short)slot };
            }

            ulong holders = record.GetHolders(now);
            record = record.WithAccess(holders, Math.Min(record.Balance + readWeight, MaxBalance), now);
            bool isEligible = reason is not GrantReason.None || record.IsRenewedFor(holderBit, now);
            if (stripe.ActiveWrites > 0 || record.Balance <= 0 || !isEligible)
            {
                return false;
            }

            record = record.WithGrant(holderBit, now + ExpirationPolicy.MaxNearCacheLifetime);
            if (reason is GrantReason.L1 or GrantReason.HotKey) record = record with { IsRenewable = true };
            return true;
        }
    }

    /// <summary>
    /// Extends a grant beyond the lifetime of a near-cache entry. Extended records fill at most three quarters of the
    /// budget, so that keys that become hot later can still be cached.
    /// </summary>
    /// <returns>The time for which the holder may keep its copy, at most <paramref name="lifetime"/> ms.</returns>
    public long ExtendGrant(ulong keyHash, ulong holderBit, long lifetime, long now)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            TrackingRecord record = stripe.Records.GetValueOrDefault(keyHash);
            bool isHeld = (record.GetHolders(now) & holderBit) != 0;
            bool hasSpace = record.IsExtended(now) || IsWithin(_memory.MaxBytes * 3 / 4);
            if (!isHeld || !hasSpace) return Math.Min(lifetime, ExpirationPolicy.MaxNearCacheLifetime);

            stripe.Records[keyHash] = record.WithGrant(holderBit, now + lifetime);
            return lifetime;
        }
    }

    /// <summary>Returns whether a write is in progress for the key, or for any other key in the same stripe.</summary>
    public bool IsWriteInProgress(ulong keyHash)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter()) return stripe.ActiveWrites > 0;
    }

    /// <summary>
    /// Marks the start of a write, which prevents members from adding the key to their near caches until
    /// <see cref="EndWrite"/> is called.
    /// </summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    /// <param name="isCharged">Whether the write lowers the key's balance.</param>
    /// <returns>
    /// A bit mask of the members that have cached the key. The write must wait until each has acknowledged an
    /// invalidation or its read lease has expired.
    /// </returns>
    public ulong BeginWrite(ulong keyHash, long now, bool isCharged = true)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            stripe.ActiveWrites++;
            ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash);
            if (Unsafe.IsNullRef(ref record))
            {
                return 0;
            }

            ulong holders = record.GetHolders(now);
            int cost = isCharged ? 1 + BitOperations.PopCount(holders) : 0;
            record = record.WithAccess(holders, Math.Max(MinBalance, record.Balance - cost), now);
            return holders;
        }
    }

    /// <summary>
    /// Marks the start of a write like <see cref="BeginWrite"/>, unless a member has cached the key. In that case it
    /// changes nothing and returns false.
    /// </summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="time">The monotonic clock, which is read only if the key is tracked.</param>
    public bool TryBeginWrite(ulong keyHash, MonotonicTime time)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            if (!TryCountWriteLocked(keyHash, time)) return false;
            stripe.ActiveWrites++;
            return true;
        }
    }

    /// <summary>Subtracts a write from a key's balance, or returns false if a member has cached the key.</summary>
    /// <inheritdoc cref="TryBeginWrite" path="/param"/>
    public bool TryCountWriteLocked(ulong keyHash, MonotonicTime time)
    {
        if (Count == 0) return true;
        ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(GetStripe(keyHash).Records, keyHash);
        if (Unsafe.IsNullRef(ref record)) return true;

        long now = time.Now;
        if (record.GetHolders(now) != 0) return false;
        record = record.WithAccess(holders: 0, Math.Max(MinBalance, record.Balance - 1), now);
        return true;
    }

    /// <summary>
    /// Marks the end of a write, whether applied or abandoned, and allows near-cache grants for the key again.
    /// </summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="invalidatedHolders">
    /// A bit mask of the lease holders whose near-cache entries were invalidated.
    /// </param>
    public void EndWrite(ulong keyHash, ulong invalidatedHolders)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            stripe.ActiveWrites--;
            ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash);
            if (!Unsafe.IsNullRef(ref record))
            {
                record = record with { Holders = record.Holders & ~invalidatedHolders };
            }
        }
    }

    /// <summary>
    /// Marks the start of a write that affects whole slots, such as a clear or a transfer. Until that write ends, this
    /// node does not allow other members to add any of its keys to their near caches.
    /// </summary>
    /// <param name="slots">The affected slots.</param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    /// <param name="copiedSlots">Those of the slots in which any member has cached a key.</param>
    /// <returns>A bit mask of the members that have cached keys of the slots.</returns>
    public ulong BeginSlotWrite(SlotSet slots, long now, out SlotSet copiedSlots)
    {
        var copied = new SlotSet.Builder(stackalloc byte[SlotSet.ByteLength]);
        ulong holders = 0;
        foreach (Stripe stripe in _stripes)
        {
            using (stripe.Lock.Enter())
            {
                stripe.ActiveWrites++;
                foreach (TrackingRecord record in stripe.Records.Values)
                {
                    if (record.GetHolders(now) == 0 || !slots.Contains(record.Slot)) continue;
                    holders |= record.Holders;
                    copied.Add(record.Slot);
                }
            }
        }

        copiedSlots = copied.ToSet();
        return holders;
    }

    /// <summary>Ends the write that <see cref="BeginSlotWrite"/> has marked, and allows grants again.</summary>
    /// <param name="slots">The slots whose copies were invalidated.</param>
    /// <param name="invalidatedHolders">A bit mask of the lease holders that have no more copies in the slots.</param>
    public void EndSlotWrite(SlotSet slots, ulong invalidatedHolders)
    {
        foreach (Stripe stripe in _stripes)
        {
            using (stripe.Lock.Enter())
            {
                stripe.ActiveWrites--;
                if (invalidatedHolders == 0) continue;
                foreach ((ulong keyHash, TrackingRecord record) in stripe.Records)
                {
                    if (!slots.Contains(record.Slot)) continue;
                    CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash) =
                        record with { Holders = record.Holders & ~invalidatedHolders };
                }
            }
        }
    }

    /// <summary>Returns a bit mask of the members that have the key in their near caches.</summary>
    public ulong GetHolders(ulong keyHash, long now) => GetRecord(keyHash).GetHolders(now);

    /// <summary>Returns the record of a key, or an empty one.</summary>
    public TrackingRecord GetRecord(ulong keyHash)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter()) return stripe.Records.GetValueOrDefault(keyHash);
    }

    /// <summary>Removes the expired records from the next stripes, and frees their memory. Not thread-safe.</summary>
    public void Sweep(long now)
    {
        if (Count == 0) return;
        Volatile.Write(ref _entries, _countEntries());
        for (int i = 0; i < _stripes.Length / SweepsPerCycle; i++)
        {
            Stripe stripe = _stripes[_sweepCursor++ & (_stripes.Length - 1)];
            using (stripe.Lock.Enter()) SweepLocked(stripe, now);
        }
    }

    /// <summary>Returns the table's memory to the budget. The records stay for the writes that are running.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, true)) return;
        foreach (Stripe stripe in _stripes)
        {
            using (stripe.Lock.Enter()) _memory.Release(stripe.Records.Capacity * BytesPerRecord);
        }
    }

    // Returns the stripe (a separately locked part of this table) for a key, selected by the low bits of the key's
    // hash.
    private Stripe GetStripe(ulong keyHash) => _stripes[(int)keyHash & (_stripes.Length - 1)];

    private long GetLimit(GrantReason reason) => reason switch
    {
        GrantReason.RepeatedRead => _memory.MaxBytes / 2,
        GrantReason.L1 => _memory.MaxBytes * 7 / 8,
        _ => _memory.MaxBytes,
    };

    private bool IsWithin(long limit) => _memory.UsedBytes <= limit
        && Count < Volatile.Read(ref _entries) + (limit / SurplusRecordsDivisor / BytesPerRecord);

    // A full stripe is swept before it grows or a copy is refused, but at most once per second.
    private bool TryMakeSpace(Stripe stripe, GrantReason reason, long now)
    {
        long limit = GetLimit(reason);
        bool needsSpace = stripe.IsFull || !IsWithin(limit);
        if (needsSpace && now - stripe.SweptAt >= TrackingRecord.RetentionMilliseconds) SweepLocked(stripe, now);
        if (_isDisposed || !IsWithin(limit)) return false;
        if (!stripe.IsFull) return true;

        long maxGrowth = (stripe.Records.Capacity + GrowthMargin) * BytesPerRecord;
        if (!_memory.TryReserve(maxGrowth))
        {
            // Requests have borrowed the memory. An overloaded owner needs the copies of its hot keys most.
            if (reason is not GrantReason.HotKey || _memory.UsedBytes + maxGrowth > limit) return false;
            _memory.Reserve(maxGrowth);
        }

        Resize(stripe, stripe.Records.Count + 1, reservedBytes: maxGrowth);
        return true;
    }

    private void SweepLocked(Stripe stripe, long now)
    {
        if (_isDisposed) return;
        int countBefore = stripe.Records.Count;
        stripe.SweptAt = now;
        foreach ((ulong keyHash, TrackingRecord record) in stripe.Records)
        {
            bool isUnused = record.Holders == 0 && record.IsExtended(now);
            if (record.ExpiresAt <= now || isUnused) stripe.Records.Remove(keyHash);
        }

        Interlocked.Add(ref _count, stripe.Records.Count - countBefore);
        if (stripe.Records.Count < stripe.Records.Capacity / 2) Resize(stripe, stripe.Records.Count, reservedBytes: 0);
    }

    // Gives a stripe room for a quarter more than "count" records, and releases the memory that it does not need.
    private void Resize(Stripe stripe, int count, long reservedBytes)
    {
        Dictionary<ulong, TrackingRecord> previous = stripe.Records;
        Dictionary<ulong, TrackingRecord> resized = count == 0 ? NoRecords : new(count + (count / 4));
        foreach ((ulong keyHash, TrackingRecord record) in previous) resized.Add(keyHash, record);
        stripe.Records = resized;
        _memory.Release(reservedBytes - ((resized.Capacity - previous.Capacity) * BytesPerRecord));
    }

    private sealed class Stripe(OrderedLock keyLock)
    {
        public OrderedLock Lock => keyLock;

        public Dictionary<ulong, TrackingRecord> Records { get; set; } = NoRecords;

        public bool IsFull => Records.Count == Records.Capacity;

        public int ActiveWrites { get; set; }

        public long SweptAt { get; set; }
    }
}
