using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Entries;

/// <summary>
/// The locks under which a group's keys are written. They also provide atomic sections, which use several keys in one
/// step that no reader or writer can overlap.
/// </summary>
/// <param name="time">The clock by which entries expire.</param>
internal sealed class KeyLockTable(MonotonicTime time)
{
    // Keys are divided by hash into 64 stripes, so a set of stripes is one 64-bit mask. A write of one key holds the
    // lock of its stripe. A section holds the locks of all its keys, and takes them in ascending order. The same
    // lock guards the key's copies (TrackingTable), its load (FlightTable) and its load lease (LoadLeaseTable).
    //
    // Readers take no lock. Each stripe has a sequence number, which is odd while a section holds the stripe:
    //
    //   section      lock, 7 ── write a ── write b ── 8, unlock
    //   reader       6 ── read a ── 7: changed, so read again under the lock ── read a
    //
    // A write of one key leaves the number unchanged, because the store already makes that write atomic.
    //
    // Time stands still in a section. Each stripe records when its section began, and that thread reads and
    // writes the stripe's keys at that time. Other threads see such a key expire, but leave its entry in the store.
    //
    // Shared threads wait for stripes, so only brief work may hold one. A long section runs on a worker under the
    // locks of its own keys, and takes a stripe only to write (see WorkerKeyScope).

    /// <summary>The mask that covers every key.</summary>
    public const ulong AllStripes = ulong.MaxValue;

    public const int StripeCount = 64;

    /// <summary>The distance between the states of two stripes, in array elements, which is one cache line.</summary>
    private const int Stride = 4;

    /// <summary>The time of this thread's atomic section if that runs on a worker, and otherwise 0.</summary>
    [ThreadStatic]
    private static long _workerTime;

    private readonly OrderedLock[] _locks =
        [.. Enumerable.Range(0, StripeCount).Select(_ => new OrderedLock(LockRank.Key))];

    private readonly (int Sequence, long StartTime)[] _states = new (int, long)[StripeCount * Stride];

    /// <summary>The number of atomic sections on workers. At zero, reads skip a thread-static lookup.</summary>
    private int _workerCount;

    /// <summary>Returns the bit of a key's stripe. Combine the bits of several keys for <see cref="Enter"/>.</summary>
    public static ulong MaskOf(in CacheKey key) => 1UL << GetStripe(key.Hash);

    /// <summary>Returns the lock of a key's stripe, whose index is the low bits of the key's hash.</summary>
    public OrderedLock GetLock(ulong keyHash) => _locks[GetStripe(keyHash)];

    /// <summary>Asserts that the current thread holds a key's lock.</summary>
    public void AssertHeld(ulong keyHash) =>
        Invariant.Assert(GetLock(keyHash).IsHeldByCurrentThread, "A key is changed only under its lock.");

    /// <summary>
    /// Begins an atomic section, which excludes all other readers and writers from the stripes in
    /// <paramref name="mask"/> until <see cref="Exit"/>. The thread must not hold any key lock yet.
    /// </summary>
    /// <returns>The time of the section: <paramref name="heldTime"/>, or else the current time.</returns>
    public long Enter(ulong mask, long? heldTime = null)
    {
        for (ulong rest = mask; rest != 0; rest &= rest - 1)
        {
            int stripe = BitOperations.TrailingZeroCount(rest);
            _locks[stripe].Enter();
            Interlocked.Increment(ref _states[stripe * Stride].Sequence);
        }

        // Read the clock last, so that an entry that another thread has just decided to remove is expired here too.
        // Until now, the stripes have had the time of an earlier section, which only retains more entries.
        long now = heldTime ?? time.Now;
        for (ulong rest = mask; rest != 0; rest &= rest - 1)
        {
            Volatile.Write(ref _states[BitOperations.TrailingZeroCount(rest) * Stride].StartTime, now);
        }

        return now;
    }

    /// <summary>Adds a key's stripe to this thread's atomic section, which began at <paramref name="now"/>.</summary>
    /// <returns>False if the stripe stays busy. It is locked out of order, so waiting longer could deadlock.</returns>
    public bool TryExtend(in CacheKey key, long now)
    {
        int stripe = GetStripe(key.Hash);
        if (_locks[stripe].IsHeldByCurrentThread) return true;
        if (!_locks[stripe].TryEnter(millisecondsTimeout: 1)) return false;

        Interlocked.Increment(ref _states[stripe * Stride].Sequence);
        Volatile.Write(ref _states[stripe * Stride].StartTime, now);
        return true;
    }

    /// <summary>Ends the atomic section that this thread has begun with the same <paramref name="mask"/>.</summary>
    public void Exit(ulong mask)
    {
        for (; mask != 0; mask &= mask - 1)
        {
            int stripe = BitOperations.TrailingZeroCount(mask);
            ref int sequence = ref _states[stripe * Stride].Sequence;
            Invariant.Assert(int.IsOddInteger(sequence), "A stripe has one section at a time, which ends once.");
            Volatile.Write(ref sequence, sequence + 1);
            _locks[stripe].Exit();
        }
    }

    /// <summary>Waits for the writes and atomic sections that hold a stripe now.</summary>
    public void Drain()
    {
        foreach (OrderedLock stripe in _locks) stripe.Enter().Dispose();
    }

    /// <summary>Begins a read without a lock. Returns false if an atomic section holds the key's stripe.</summary>
    public bool TryBeginRead(ulong keyHash, out int sequence)
    {
        sequence = Volatile.Read(ref _states[GetStripe(keyHash) * Stride].Sequence);
        return (sequence & 1) == 0;
    }

    /// <summary>Returns whether no atomic section has entered the stripe since <see cref="TryBeginRead"/>.</summary>
    public bool IsReadValid(ulong keyHash, int sequence)
    {
        Volatile.ReadBarrier(); // The entry must be read before the sequence number is read again.
        return Volatile.Read(ref _states[GetStripe(keyHash) * Stride].Sequence) == sequence;
    }

    /// <summary>Stops the time for this thread until <see cref="EndOnWorker"/>, without taking a stripe.</summary>
    public void BeginOnWorker(long now)
    {
        _workerTime = now;
        Interlocked.Increment(ref _workerCount);
    }

    public void EndOnWorker()
    {
        Interlocked.Decrement(ref _workerCount);
        _workerTime = 0;
    }

    /// <summary>Returns the time of this thread's atomic section on a key, or else the current time.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long GetTime(ulong keyHash) =>
        _workerCount == 0 && !IsInSection(keyHash) ? time.Now : GetSectionTime(keyHash);

    /// <summary>Returns whether an atomic section holds a key's stripe, and began before the key expired.</summary>
    public bool IsLiveInSection(ulong keyHash, long expirationTime) =>
        IsInSection(keyHash) && GetStartTime(keyHash) < expirationTime;

    private long GetSectionTime(ulong keyHash)
    {
        if (_workerCount > 0 && _workerTime != 0) return _workerTime;
        return IsInSection(keyHash) && GetLock(keyHash).IsHeldByCurrentThread ? GetStartTime(keyHash) : time.Now;
    }

    private bool IsInSection(ulong keyHash) => !TryBeginRead(keyHash, out _);

    private long GetStartTime(ulong keyHash) => Volatile.Read(ref _states[GetStripe(keyHash) * Stride].StartTime);

    private static int GetStripe(ulong keyHash) => (int)keyHash & (StripeCount - 1);
}
