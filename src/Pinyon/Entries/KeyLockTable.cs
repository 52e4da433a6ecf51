using System.Numerics;

namespace Pinyon.Entries;

/// <summary>
/// The locks under which a group's keys are written, and which make a transaction on several keys atomic for readers
/// and writers.
/// </summary>
internal sealed class KeyLockTable
{
    // Keys are divided by hash into 64 stripes, so a set of stripes is one 64-bit mask. A write of one key holds the
    // lock of its stripe. A transaction holds the locks of all its keys, and takes them in ascending order.
    //
    // Readers take no lock. Each stripe has a sequence number, which is odd while a transaction holds the stripe:
    //
    //   transaction      lock, 7 ── write a ── write b ── 8, unlock
    //   reader       6 ── read a ── 7: changed, so read again under the lock ── read a
    //
    // A write of one key leaves the number unchanged, because the store already makes that write atomic.
    //
    // Lock order: key locks, then the lock of a load lease or of the invalidation watermarks, then the store's locks.

    /// <summary>The mask that covers every key.</summary>
    public const ulong AllStripes = ulong.MaxValue;

    private const int StripeCount = 64;

    /// <summary>The distance between two sequence numbers, in array elements, which is one cache line.</summary>
    private const int Stride = 16;

    private readonly Lock[] _locks = [.. Enumerable.Range(0, StripeCount).Select(_ => new Lock())];
    private readonly int[] _sequences = new int[StripeCount * Stride];

    /// <summary>The lock of each stripe. The low bits of a key's hash are the index of its stripe.</summary>
    public IReadOnlyList<Lock> Stripes => _locks;

    /// <summary>Returns the bit of a key's stripe. Combine the bits of several keys for <see cref="Enter"/>.</summary>
    public static ulong MaskOf(in CacheKey key) => 1UL << GetStripe(key.Hash);

    public Lock GetLock(ulong keyHash) => _locks[GetStripe(keyHash)];

    /// <summary>
    /// Begins a transaction, which excludes all other readers and writers from the stripes in <paramref name="mask"/>
    /// until <see cref="Exit"/>. The thread must not hold any key lock yet.
    /// </summary>
    public void Enter(ulong mask)
    {
        for (; mask != 0; mask &= mask - 1)
        {
            int stripe = BitOperations.TrailingZeroCount(mask);
            _locks[stripe].Enter();
            Interlocked.Increment(ref _sequences[stripe * Stride]);
        }
    }

    /// <summary>Ends the transaction that this thread has begun with the same <paramref name="mask"/>.</summary>
    public void Exit(ulong mask)
    {
        for (; mask != 0; mask &= mask - 1)
        {
            int stripe = BitOperations.TrailingZeroCount(mask);
            ref int sequence = ref _sequences[stripe * Stride];
            Volatile.Write(ref sequence, sequence + 1);
            _locks[stripe].Exit();
        }
    }

    /// <summary>Begins a read without a lock. Returns false if a transaction holds the key's stripe.</summary>
    public bool TryBeginRead(ulong keyHash, out int sequence)
    {
        sequence = Volatile.Read(ref _sequences[GetStripe(keyHash) * Stride]);
        return (sequence & 1) == 0;
    }

    /// <summary>Returns whether no transaction has entered the key's stripe since <see cref="TryBeginRead"/>.</summary>
    public bool IsReadValid(ulong keyHash, int sequence) =>
        Volatile.Read(ref _sequences[GetStripe(keyHash) * Stride]) == sequence;

    private static int GetStripe(ulong keyHash) => (int)keyHash & (StripeCount - 1);
}
