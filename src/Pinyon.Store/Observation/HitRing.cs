using System.Numerics;
using System.Runtime.CompilerServices;
using Pinyon.Store.Eviction;
using Pinyon.Store.Index;

namespace Pinyon.Store.Observation;

/// <summary>
/// A lossy, striped buffer that records lock-free reads, so that they can be applied to the eviction policy later in
/// batches.
/// </summary>
internal sealed unsafe class HitRing
{
    // Updating the eviction policy's queues requires the shard's lock, and waiting for the lock would cost more than
    // the read. A reader therefore records the read in a small ring buffer. When a reader finds its ring full and the
    // lock free, it drains that ring into the policy. A writer drains all rings before it evicts. If the lock is busy,
    // the oldest reads are overwritten; losing some reads barely affects the policy. Source: Ding, Jiang and Zhang,
    // "BP-Wrapper", 2009.
    //
    // Each thread with a small managed thread ID has its own ring (a stripe), so recording needs no atomic instruction.
    // An atomic instruction would cost as much as the rest of the read, because it also prevents the processor from
    // overlapping the next read. A reader drains only its own stripe: other stripes are in other cores' caches, and
    // fetching them would cost both cores more than the reads themselves. Threads with higher IDs share the last stripe
    // and update its counters atomically, so the hit and miss counts are exact.
    //
    // On the shared stripe, one thread can overtake another by a whole ring and leave one thread's entry paired with
    // the other's hash. An entry may also have been removed or replaced since it was read. Before a read is applied to
    // the policy, the index is therefore checked for that entry under that hash.
    private const int Stripes = 32;
    private const int Shared = Stripes - 1;
    // Only one read in eight is passed to the hot key sketch, which is enough to detect hot keys.
    private const int HotKeySample = 8;
    private const int Mask = HitStripe.Length - 1;

    private const int Expected = 4;

    private readonly OwnStripe?[] _stripes = new OwnStripe?[Stripes];
    private uint _used; // A bit mask of the stripes that have been allocated.

    /// <summary>
    /// The estimated memory usage of the read buffer in bytes, assuming a typical number of reader threads.
    /// </summary>
    public static long Bytes => Stripes * sizeof(ulong) + Expected * sizeof(HitStripe);

    public long Reads => _stripes.Sum(holder => holder?.Stripe.Reads ?? 0);

    public long Misses => _stripes.Sum(holder => holder?.Stripe.Misses ?? 0);

    /// <summary>Records a cache hit in the current thread's stripe.</summary>
    /// <returns>True if the stripe is full and should be drained into the eviction policy.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Hit(uint entry, ulong hash)
    {
        int own = Environment.CurrentManagedThreadId;
        if ((uint)own >= Shared) return RecordShared(entry, hash);
        ref HitStripe stripe = ref StripeAt(own);
        long number = stripe.Reads;
        stripe.Reads = number + 1;
        stripe.Entries[number & Mask] = entry;
        stripe.Hashes[number & Mask] = hash;
        return number - stripe.Told >= Mask;
    }

    /// <summary>Records a cache miss in the current thread's stripe.</summary>
    /// <returns>True if the stripe is full and should be drained into the eviction policy.</returns>
    public bool Miss(ulong hash)
    {
        int own = Math.Min(Environment.CurrentManagedThreadId, Shared);
        ref long misses = ref StripeAt(own).Misses;
        if (own == Shared) Interlocked.Increment(ref misses);
        else misses++;
        return Hit(0, hash);
    }

    /// <summary>
    /// Applies the buffered reads of all threads to the eviction policy and the hot key sketch. The caller must hold
    /// the shard's lock.
    /// </summary>
    public void Tell(IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now)
    {
        for (uint used = Volatile.Read(ref _used); used != 0; used &= used - 1)
        {
            TellStripe(BitOperations.TrailingZeroCount(used), policy, hotKeys, index, now);
        }
    }

    /// <summary>
    /// Applies the current thread's buffered reads to the eviction policy and the hot key sketch. The caller must hold
    /// the shard's lock.
    /// </summary>
    public void TellOwn(IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now) =>
        TellStripe(Math.Min(Environment.CurrentManagedThreadId, Shared), policy, hotKeys, index, now);

    private void TellStripe(int number, IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now)
    {
        ref HitStripe stripe = ref StripeAt(number);
        long reads = Volatile.Read(ref stripe.Reads);
        if (reads == stripe.Told) return;
        long first = Math.Max(stripe.Told, reads - HitStripe.Length);
        for (long i = first; i < reads; i++) index.Prefetch(stripe.Entries[i & Mask], stripe.Hashes[i & Mask]);
        for (long i = first; i < reads; i++) index.PrefetchNeighbours(stripe.Entries[i & Mask]);
        for (long i = first; i < reads; i++)
        {
            uint entry = stripe.Entries[i & Mask];
            ulong hash = stripe.Hashes[i & Mask];
            if (entry == 0)
            {
                policy.Miss(hash);
            }
            else if (index.ContainsAlive(entry, hash))
            {
                policy.Hit(entry, hash, now);
                if ((i & (HotKeySample - 1)) == 0) hotKeys.Touch(hash, entry, HotKeySample);
            }
        }

        Volatile.Write(ref stripe.Told, reads);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool RecordShared(uint entry, ulong hash)
    {
        ref HitStripe stripe = ref StripeAt(Shared);
        long number = Interlocked.Increment(ref stripe.Reads) - 1;
        stripe.Entries[number & Mask] = entry;
        stripe.Hashes[number & Mask] = hash;
        return number - stripe.Told >= Mask;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref HitStripe StripeAt(int number) => ref (_stripes[number] ?? MakeStripe(number)).Stripe;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private OwnStripe MakeStripe(int number)
    {
        var made = new OwnStripe();
        OwnStripe stripe = Interlocked.CompareExchange(ref _stripes[number], made, null) ?? made;
        Interlocked.Or(ref _used, 1u << number);
        return stripe;
    }
}
