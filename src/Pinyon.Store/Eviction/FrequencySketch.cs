using System.Runtime.CompilerServices;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Eviction;

/// <summary>
/// A count-min sketch that estimates how often a key was requested recently: 0, 1, 2, or at least 3 times.
/// </summary>
internal sealed unsafe class FrequencySketch
{
    // Each key maps to two 2-bit counters. Both are in the same 64-byte block, so an operation touches one cache line:
    //
    //     block  [ 128 counters, a key uses one │ 128 counters, a key uses one ]      estimate = the smaller counter
    //
    // An update raises each of the key's counters only up to the key's new estimate (conservative update). A counter
    // that is already higher owes its count to another key. Old counts fade gradually: after every IncrementsPerAging
    // increments, all counters of one block are halved, and the blocks take turns. This keeps the sketch from
    // saturating for any number of distinct keys, and avoids a pause to halve the whole sketch.
    //
    // A maximum of three is enough, because AdmissionPolicy does not distinguish higher frequencies, and smaller
    // counters allow more counters. On the benchmark traces, 2-bit counters beat 4-bit counters at every size, even
    // with unlimited memory.
    //
    // The sketch can grow without losing its counts. A key's block index is its fingerprint scaled to the number of
    // blocks, so each new block covers part of one or two old blocks, and takes the maximum of their counters. Each
    // sketch has its own memory mapping, so the smaller sketch's memory returns to the operating system immediately.
    //
    // Sources: Cormode & Muthukrishnan 2005 (count-min sketch); Einziger, Friedman & Manes, "TinyLFU", ACM ToS 2017;
    // Estan & Varghese 2002 (conservative update).

    /// <summary>The frequency at which the sketch's counters saturate. It means "this many requests or more".</summary>
    public const int MaxFrequency = 3;

    private const int BlockBytes = 64;
    private const int WordsPerBlock = BlockBytes / sizeof(ulong);
    private const int IncrementsPerAging = 112;
    private const ulong LowBits = 0x5555_5555_5555_5555;
    private const uint HashMultiplier = 0x85EB_CA6B;

    private readonly int _entriesPerBlock;
    private VirtualMemoryRange _memory;
    private ulong* _words;
    private uint _blockCount;
    private uint _agingHand;
    private int _incrementsUntilAging = IncrementsPerAging;

    /// <summary>
    /// Creates a sketch that is sized for the given number of cache entries. <see cref="EnsureCapacity"/> enlarges it
    /// later.
    /// </summary>
    /// <param name="entries">The expected number of entries in the cache.</param>
    /// <param name="entriesPerBlock">
    /// The number of entries that share a 64-byte block. A higher number uses less memory but causes more collisions.
    /// </param>
    public FrequencySketch(long entries, int entriesPerBlock)
    {
        _entriesPerBlock = entriesPerBlock;
        _blockCount = GetBlockCount(entries);
        _memory = Allocate(_blockCount);
        _words = (ulong*)_memory.Start;
    }

    public long Bytes => (long)_blockCount * BlockBytes;

    /// <summary>
    /// Derives the 32-bit fingerprint that identifies a key in the sketch from the key's 64-bit hash.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint GetFingerprint(ulong hash) => (uint)((hash * 0x9E37_79B9_7F4A_7C15) >> 32);

    /// <summary>
    /// Grows the sketch by at least one eighth if it is too small for <paramref name="entries"/> entries. Existing
    /// counts are preserved.
    /// </summary>
    public void EnsureCapacity(long entries)
    {
        if (entries <= (long)_blockCount * _entriesPerBlock) return;
        Resize(Math.Max(GetBlockCount(entries), _blockCount + _blockCount / 8));
    }

    /// <summary>
    /// Shrinks the sketch if it is at least twice as large as <paramref name="entries"/> entries need. Counts may be
    /// lost.
    /// </summary>
    public void TrimExcess(long entries)
    {
        uint blockCount = GetBlockCount(entries);
        if (blockCount <= _blockCount / 2) Resize(blockCount);
    }

    private void Resize(uint blockCount)
    {
        VirtualMemoryRange memory;
        try
        {
            memory = Allocate(blockCount);
        }
        catch (Exception error) when (error is OutOfMemoryException or IOException)
        {
            return; // The sketch works at any size, while an exception would leave the policy's write half done.
        }

        ulong* words = (ulong*)memory.Start;
        for (uint block = 0; block < blockCount; block++)
        {
            ulong* first = _words + (nuint)((ulong)block * _blockCount / blockCount) * WordsPerBlock;
            ulong* last = _words + (nuint)((((ulong)block + 1) * _blockCount - 1) / blockCount) * WordsPerBlock;
            ulong* to = words + (nuint)block * WordsPerBlock;
            for (int i = 0; i < WordsPerBlock; i++) to[i] = MaxCounters(first[i], last[i]);
        }

        _memory.Dispose();
        _memory = memory;
        _words = words;
        _blockCount = blockCount;
    }

    /// <summary>
    /// Returns the estimated number of recent requests for a key, from 0 to <see cref="MaxFrequency"/>.
    /// </summary>
    public int Estimate(uint fingerprint)
    {
        ulong* block = GetBlock(fingerprint);
        (int first, int second) = GetCounterIndexes(fingerprint);
        return Math.Min(Read(block, first), Read(block, second));
    }

    /// <summary>Increments a key's estimated request frequency, up to <see cref="MaxFrequency"/>.</summary>
    public void Increment(uint fingerprint) => RaiseTo(fingerprint, Math.Min(Estimate(fingerprint) + 1, MaxFrequency));

    /// <summary>Raises a key's estimated request frequency to at least <paramref name="frequency"/>.</summary>
    /// <param name="fingerprint">The key's fingerprint.</param>
    /// <param name="frequency">The minimum frequency to record, at most <see cref="MaxFrequency"/>.</param>
    public void RaiseTo(uint fingerprint, int frequency)
    {
        ulong* block = GetBlock(fingerprint);
        (int first, int second) = GetCounterIndexes(fingerprint);
        _incrementsUntilAging -= Math.Max(Raise(block, first, frequency), Raise(block, second, frequency));
        if (_incrementsUntilAging <= 0) AgeNextBlock();
    }

    private uint GetBlockCount(long entries) =>
        (uint)Math.Clamp((entries + _entriesPerBlock - 1) / _entriesPerBlock, 1, uint.MaxValue >> 1);

    private static VirtualMemoryRange Allocate(uint blockCount) => new((long)blockCount * BlockBytes);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static (int First, int Second) GetCounterIndexes(uint fingerprint)
    {
        uint mixed = (fingerprint ^ (fingerprint >> 15)) * HashMultiplier;
        return ((int)(mixed >> 25), 128 + (int)((mixed >> 18) & 127));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Read(ulong* block, int index) => (int)(block[index >> 5] >> ((index & 31) * 2)) & MaxFrequency;

    /// <summary>Raises a counter to <paramref name="frequency"/>, unless it is already at least that high.</summary>
    /// <returns>The amount by which the counter increased.</returns>
    private static int Raise(ulong* block, int index, int frequency)
    {
        int increase = Math.Max(frequency - Read(block, index), 0);
        block[index >> 5] += (ulong)increase << ((index & 31) * 2);
        return increase;
    }

    /// <summary>Returns the element-wise maximum of two words that each pack 32 two-bit counters.</summary>
    private static ulong MaxCounters(ulong a, ulong b)
    {
        ulong highA = a >> 1 & LowBits;
        ulong highB = b >> 1 & LowBits;
        ulong low = (a & ~(highB & ~highA)) | (b & ~(highA & ~highB));
        return (highA | highB) << 1 | (low & LowBits);
    }

    private ulong* GetBlock(uint fingerprint) =>
        _words + (nuint)(((ulong)fingerprint * _blockCount) >> 32) * WordsPerBlock;

    private void AgeNextBlock()
    {
        _incrementsUntilAging += IncrementsPerAging;
        if (++_agingHand >= _blockCount) _agingHand = 0;
        ulong* block = _words + (nuint)_agingHand * WordsPerBlock;
        for (int i = 0; i < WordsPerBlock; i++) block[i] = (block[i] >> 1) & LowBits;
    }
}
