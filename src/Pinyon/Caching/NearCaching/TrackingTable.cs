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
internal sealed class TrackingTable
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
    // Keys are identified by a 64-bit hash with a secret per-process seed, so a client cannot provoke collisions. The
    // probability of any collision among n tracked keys is n² / 2^65, or 10^-10 for 60,000 tracked keys.

    /// <summary>
    /// The memory charged per record, in bytes. A dictionary entry takes 44 bytes, and the dictionary's arrays can be
    /// half empty.
    /// </summary>
    public const long BytesPerRecord = 96;

    private const int MaxStripes = 256;
    private const int RecordsPerStripe = 32;
    private const int MaxBalance = 4;
    private const int MinBalance = -256;

    private readonly Stripe[] _stripes;
    private int _maxRecords;
    private int _count;
    private int _sweepCursor;

    /// <summary>Creates an empty tracking table.</summary>
    /// <param name="bytes">
    /// The table's memory budget, in bytes. A full table does not grant near caching for new keys.
    /// </param>
    /// <param name="keyLocks">The locks under which keys are written. Each guards one or more stripes.</param>
    public TrackingTable(long bytes, KeyLockTable keyLocks)
    {
        long wanted = Math.Clamp(bytes / BytesPerRecord / RecordsPerStripe, KeyLockTable.StripeCount, MaxStripes);
        int count = 1 << BitOperations.Log2((ulong)wanted);
        _stripes = [.. Enumerable.Range(0, count).Select(index => new Stripe(keyLocks.GetLock((ulong)index)))];
        SetBudget(bytes);
    }

    /// <summary>The number of records in the table, including expired records that have not been swept yet.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>Sets the table's memory budget, in bytes. Excess records stay until they expire.</summary>
    public void SetBudget(long bytes) => _maxRecords = (int)Math.Clamp(bytes / BytesPerRecord, 1, int.MaxValue);

    /// <summary>
    /// Decides whether a member may put a key in its near cache and, if so, registers the member as a lease holder.
    /// Call this method before reading the value from the store.
    /// </summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="slot">The key's slot.</param>
    /// <param name="holderBit">The bit that identifies the member's read lease.</param>
    /// <param name="isHot">
    /// Whether the key is hot. A key that is not hot is granted only to members that held it recently.
    /// </param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    /// <param name="readWeight">The amount that this read adds to the key's balance.</param>
    /// <returns>True if the member may cache the entry.</returns>
    public bool TryGrant(ulong keyHash, int slot, ulong holderBit, bool isHot, long now, int readWeight = 1)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash);
            if (Unsafe.IsNullRef(ref record))
            {
                if (!isHot || !TryMakeSpace(keyHash, now)) return false;
                Interlocked.Increment(ref _count);
                record = ref CollectionsMarshal.GetValueRefOrAddDefault(stripe.Records, keyHash, out _);
                record = record with { Slot = slot };
            }

            ulong holders = record.GetHolders(now);
            record = record.WithAccess(holders, Math.Min(record.Balance + readWeight, MaxBalance), now);
            bool isEligible = isHot || (holders & holderBit) != 0;
            if (stripe.ActiveWrites > 0 || record.Balance <= 0 || !isEligible)
            {
                return false;
            }

            record = record.WithGrant(holderBit, now + ExpirationPolicy.MaxNearCacheLifetime);
            return true;
        }
    }

    /// <summary>
    /// Extends a grant beyond the lifetime of a near-cache entry. Extended records fill at most three quarters of the
    /// table, so that keys that become hot later can still be cached.
    /// </summary>
    /// <returns>The time for which the holder may keep its copy, at most <paramref name="lifetime"/> ms.</returns>
    public long ExtendGrant(ulong keyHash, ulong holderBit, long lifetime, long now)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            TrackingRecord record = stripe.Records.GetValueOrDefault(keyHash);
            bool isHeld = (record.GetHolders(now) & holderBit) != 0;
            bool hasSpace = record.IsExtended(now) || Count <= _maxRecords * 3L / 4;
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
                foreach (ulong keyHash in stripe.Records.Keys)
                {
                    ref TrackingRecord record = ref CollectionsMarshal.GetValueRefOrNullRef(stripe.Records, keyHash);
                    if (!slots.Contains(record.Slot)) continue;
                    record = record with { Holders = record.Holders & ~invalidatedHolders };
                }
            }
        }
    }

    /// <summary>Returns a bit mask of the members that have the key in their near caches.</summary>
    public ulong GetHolders(ulong keyHash, long now)
    {
        Stripe stripe = GetStripe(keyHash);
        using (stripe.Lock.Enter())
        {
            return stripe.Records.GetValueOrDefault(keyHash).GetHolders(now);
        }
    }

    /// <summary>Removes the expired records from one stripe. Successive calls cycle through the stripes.</summary>
    public void Sweep(long now)
    {
        Stripe stripe = _stripes[Interlocked.Increment(ref _sweepCursor) & (_stripes.Length - 1)];
        using (stripe.Lock.Enter()) SweepLocked(stripe, now);
    }

    // Returns the stripe (a separately locked part of this table) for a key, selected by the low bits of the key's
    // hash.
    private Stripe GetStripe(ulong keyHash) => _stripes[(int)keyHash & (_stripes.Length - 1)];

    // Sweeps a key's stripe in a full table, and the next ones if they have few records. Each stripe is swept at most
    // once per second, and only if its lock is free, because the caller holds another one.
    private bool TryMakeSpace(ulong keyHash, long now)
    {
        if (Count < _maxRecords) return true;
        for (int i = 0, seen = 0; i < _stripes.Length && seen < RecordsPerStripe; i++)
        {
            Stripe stripe = GetStripe(keyHash + (ulong)i);
            seen += stripe.Records.Count;
            if (now - stripe.SweptAt < TrackingRecord.RetentionMilliseconds || !stripe.Lock.TryEnter()) continue;
            SweepLocked(stripe, now);
            stripe.Lock.Exit();
        }

        return Count < _maxRecords;
    }

    private void SweepLocked(Stripe stripe, long now)
    {
        int countBefore = stripe.Records.Count;
        stripe.SweptAt = now;
        foreach ((ulong keyHash, TrackingRecord record) in stripe.Records)
        {
            bool isUnused = record.Holders == 0 && record.IsExtended(now);
            if (record.ExpiresAt <= now || isUnused) stripe.Records.Remove(keyHash);
        }

        Interlocked.Add(ref _count, stripe.Records.Count - countBefore);
    }

    private sealed class Stripe(OrderedLock keyLock)
    {
        public OrderedLock Lock => keyLock;

        public Dictionary<ulong, TrackingRecord> Records { get; } = [];

        public int ActiveWrites { get; set; }

        public long SweptAt { get; set; }
    }
}
