using System.Numerics;
using System.Runtime.CompilerServices;
using Pinyon.Store.Eviction;
using Pinyon.Store.Index;

namespace Pinyon.Store.Tracking;

/// <summary>
/// A lossy, striped buffer that records lock-free reads, so that they can be applied to the eviction policy later in
/// batches.
/// </summary>
/// <param name="log">Receives the hits while it is enabled.</param>
internal sealed unsafe class ReadBuffer(ReadLog log)
{
    // Updating the eviction policy's queues requires the shard's lock, and waiting for the lock would cost more than
    // the read. A reader therefore only records the read in a small ring buffer, called a stripe. When a reader finds
    // its stripe full and the lock free, it drains the stripe into the policy. If the lock is busy, the oldest reads
    // are overwritten; losing some reads barely affects the policy. A writer drains all stripes before it evicts.
    // Source: Ding, Jiang and Zhang, "BP-Wrapper", 2009.
    //
    // Each thread with a small managed thread ID has its own stripe, so recording needs no atomic instruction, which
    // would cost as much as the rest of the read. A reader drains only its own stripe, because fetching other stripes
    // from other cores' caches would cost more than the reads themselves. Threads with higher IDs share the last stripe
    // and update its counters atomically, so the hit and miss counts are exact.
    //
    // Before a recorded read is applied to the policy, it is checked against the index, because the record may be
    // invalid. The entry may have been removed or replaced since the read. On the shared stripe, two threads may also
    // have written the same position, which pairs one thread's entry with the other thread's hash.
    private const int StripeCount = 32;
    private const int SharedStripe = StripeCount - 1;
    // Only one read in eight is passed to the hot key sketch, which is enough to detect hot keys.
    private const int HotKeySampleInterval = 8;
    private const int Mask = ReadBufferStripe.Length - 1;

    private const int ExpectedStripes = 4;

    private readonly ReadBufferStripeHolder?[] _stripes = new ReadBufferStripeHolder?[StripeCount];
    private uint _allocatedStripes; // A bit mask of the stripes that have been allocated.

    /// <summary>
    /// The estimated memory usage of the read buffer in bytes, assuming a typical number of reader threads.
    /// </summary>
    public static long Bytes => StripeCount * sizeof(ulong) + ExpectedStripes * sizeof(ReadBufferStripe);

    public long Reads => _stripes.Sum(holder => holder?.Stripe.Reads ?? 0);

    public long Misses => _stripes.Sum(holder => holder?.Stripe.Misses ?? 0);

    /// <summary>Records a cache hit in the current thread's ring buffer (stripe).</summary>
    /// <returns>True if the stripe is full and should be drained into the eviction policy.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool RecordHit(uint entry, ulong hash)
    {
        int stripeIndex = Environment.CurrentManagedThreadId;
        if ((uint)stripeIndex >= SharedStripe) return RecordShared(entry, hash);
        ref ReadBufferStripe stripe = ref GetStripe(stripeIndex);
        long number = stripe.Reads;
        stripe.Reads = number + 1;
        stripe.Entries[number & Mask] = entry;
        stripe.Hashes[number & Mask] = hash;
        return number - stripe.Drained >= Mask;
    }

    /// <summary>Records a cache miss in the current thread's ring buffer (stripe).</summary>
    /// <returns>True if the stripe is full and should be drained into the eviction policy.</returns>
    public bool RecordMiss(ulong hash)
    {
        int stripeIndex = Math.Min(Environment.CurrentManagedThreadId, SharedStripe);
        ref long misses = ref GetStripe(stripeIndex).Misses;
        if (stripeIndex == SharedStripe) Interlocked.Increment(ref misses);
        else misses++;
        return RecordHit(0, hash);
    }

    /// <summary>
    /// Applies the buffered reads of all threads to the eviction policy and the hot key sketch. The caller must hold
    /// the shard's lock.
    /// </summary>
    public void DrainAll(IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now)
    {
        for (uint remaining = Volatile.Read(ref _allocatedStripes); remaining != 0; remaining &= remaining - 1)
        {
            DrainStripe(BitOperations.TrailingZeroCount(remaining), policy, hotKeys, index, now);
        }
    }

    /// <summary>
    /// Applies the current thread's buffered reads to the eviction policy and the hot key sketch. The caller must hold
    /// the shard's lock.
    /// </summary>
    public void DrainCurrentStripe(IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now) =>
        DrainStripe(Math.Min(Environment.CurrentManagedThreadId, SharedStripe), policy, hotKeys, index, now);

    private void DrainStripe(int number, IEvictionPolicy policy, HotKeySketch hotKeys, EntryIndex index, long now)
    {
        ref ReadBufferStripe stripe = ref GetStripe(number);
        long reads = Volatile.Read(ref stripe.Reads);
        if (reads == stripe.Drained) return;
        bool isLogging = log.IsEnabled;
        long first = Math.Max(stripe.Drained, reads - ReadBufferStripe.Length);
        for (long i = first; i < reads; i++) index.Prefetch(stripe.Entries[i & Mask], stripe.Hashes[i & Mask]);
        for (long i = first; i < reads; i++) index.PrefetchNeighbors(stripe.Entries[i & Mask]);
        for (long i = first; i < reads; i++)
        {
            uint entry = stripe.Entries[i & Mask];
            ulong hash = stripe.Hashes[i & Mask];
            if (entry == 0)
            {
                policy.RecordMiss(hash);
            }
            else if (index.ContainsLive(entry, hash))
            {
                policy.RecordHit(entry, hash, now);
                if (isLogging) log.RecordHit(hash);
                if ((i & (HotKeySampleInterval - 1)) == 0) hotKeys.RecordReads(hash, entry, HotKeySampleInterval);
            }
        }

        Volatile.Write(ref stripe.Drained, reads);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool RecordShared(uint entry, ulong hash)
    {
        ref ReadBufferStripe stripe = ref GetStripe(SharedStripe);
        long number = Interlocked.Increment(ref stripe.Reads) - 1;
        stripe.Entries[number & Mask] = entry;
        stripe.Hashes[number & Mask] = hash;
        return number - stripe.Drained >= Mask;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref ReadBufferStripe GetStripe(int number) => ref (_stripes[number] ?? CreateStripe(number)).Stripe;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadBufferStripeHolder CreateStripe(int number)
    {
        var created = new ReadBufferStripeHolder();
        ReadBufferStripeHolder stripe = Interlocked.CompareExchange(ref _stripes[number], created, null) ?? created;
        Interlocked.Or(ref _allocatedStripes, 1u << number);
        return stripe;
    }
}

/// <summary>
/// Wraps a <see cref="ReadBufferStripe"/> in a heap object, so that the stripe can be allocated lazily on a thread's
/// first read.
/// </summary>
internal sealed class ReadBufferStripeHolder
{
    public ReadBufferStripe Stripe;
}
