using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Eviction;

/// <summary>
/// A bounded FIFO queue of the 32-bit fingerprints of recently evicted keys, with constant-time lookup. When the queue
/// is full, the oldest fingerprint is dropped.
/// </summary>
internal sealed class GhostQueue
{
    // A ring buffer stores the fingerprints in eviction order, and a hash table maps each fingerprint to its index in
    // the ring. Together they use 8.8 bytes per key, all allocated up front.
    //
    //     ring     … │ fingerprint │ fingerprint │ 0 │ fingerprint │ …      0: a hole left by a removal
    //                  ▲ oldest                                      ▲ next
    //     table    buckets of 16 cells of 32 bits: [ upper bits of the fingerprint │ ring index + 1 ]     0: free
    //
    // Each key has two candidate buckets of one cache line each, and is inserted into the emptier one. If both are
    // full, one resident key moves to its own alternative bucket. This allows a load factor of 7/8, and a removal moves
    // nothing. If all alternative buckets are full too, one key is dropped early. A cell needs only part of the
    // fingerprint, because the ring has all of its bits.
    //
    // Holes use space in the ring, so the ring is 1/16 larger than the capacity. When the ring is full, the holes
    // nearest to the oldest keys are closed by shifting the older keys forward. That moves 16 keys per hole on average,
    // and takes a fraction of a millisecond at worst. Two keys have the same fingerprint with a probability of 2^-32,
    // in which case a new key is mistaken for a recently evicted one.
    //
    // Sources of two-choice hashing: Azar, Broder, Karlin & Upfal, "Balanced Allocations", 1994; Dietzfelbinger &
    // Weidling 2007.
    private const int CellsPerBucket = 16;
    private const int KeysPerBucket = 14;
    private const int HoleSpaceDivisor = 16;
    private const int MaxHoleDistance = 1 << 14;
    private const int MaxCapacity = 1 << 29;
    private const uint FirstHashMultiplier = 0x9E3779B1;
    private const uint SecondHashMultiplier = 0x85EBCA6B;

    private uint[] _ring;
    private uint[] _cells;
    private uint _ringIndexMask;
    private long _first;
    private long _next;

    /// <summary>
    /// Creates a queue that holds up to <paramref name="capacity"/> keys. <see cref="Resize"/> changes the capacity.
    /// </summary>
    public GhostQueue(long capacity)
    {
        Capacity = (int)Math.Clamp(capacity, 1, MaxCapacity);
        Allocate();
    }

    /// <summary>The maximum number of evicted keys that the queue holds.</summary>
    public int Capacity { get; private set; }

    public int Count { get; private set; }

    public long Bytes => (long)(_ring.Length + _cells.Length) * sizeof(uint);

    /// <summary>Records a key that was just evicted, dropping the oldest key if the queue is full.</summary>
    public void Add(ulong hash)
    {
        uint fingerprint = GetFingerprint(hash);
        Remove(fingerprint);
        while (Count >= Capacity) DropOldest();
        while (_next - _first >= _ring.Length) CompactRing();
        Append(fingerprint);
    }

    /// <summary>Removes a key from the queue, and returns whether the key was present.</summary>
    public bool Remove(ulong hash) => Remove(GetFingerprint(hash));

    /// <summary>
    /// Changes the queue's capacity, dropping the oldest keys if necessary. Allocates only if the capacity exceeds all
    /// earlier capacities.
    /// </summary>
    public void Resize(long capacity)
    {
        int newCapacity = (int)Math.Clamp(capacity, 1, MaxCapacity);
        while (Count > newCapacity) DropOldest();
        Capacity = newCapacity;
        if (GetRingLength(newCapacity) > _ring.Length) Reallocate();
    }

    /// <summary>Shrinks the queue's arrays if <paramref name="capacity"/> is at most half its capacity.</summary>
    public void TrimExcess(long capacity)
    {
        if (Math.Max(capacity, 1) > Capacity / 2) return;
        Resize(capacity);
        Reallocate();
    }

    private void Reallocate()
    {
        uint[] old = _ring;
        long first = _first;
        long next = _next;
        Allocate();
        for (long i = first; i < next; i++)
        {
            uint fingerprint = old[i % old.Length];
            if (fingerprint != 0) Append(fingerprint);
        }
    }

    private static uint GetFingerprint(ulong hash) => Math.Max((uint)(hash >> 32) ^ (uint)hash, 1);

    private static long GetRingLength(int capacity) => capacity + capacity / HoleSpaceDivisor + 1;

    [MemberNotNull(nameof(_ring), nameof(_cells))]
    private void Allocate()
    {
        _ring = new uint[GetRingLength(Capacity)];
        _cells = new uint[((long)Capacity + KeysPerBucket - 1) / KeysPerBucket * CellsPerBucket];
        _ringIndexMask = uint.MaxValue >> int.LeadingZeroCount(_ring.Length);
        _first = _next = 0;
        Count = 0;
    }

    private bool Remove(uint fingerprint)
    {
        int cell = Find(fingerprint);
        if (cell < 0) return false;
        Clear(cell);
        return true;
    }

    private void Append(uint fingerprint)
    {
        int ringIndex = (int)(_next++ % _ring.Length);
        int cell = AcquireCell(fingerprint);
        _ring[ringIndex] = fingerprint;
        _cells[cell] = EncodeCell(fingerprint, ringIndex);
        Count++;
    }

    private void DropOldest()
    {
        uint fingerprint = _ring[_first++ % _ring.Length];
        if (fingerprint != 0) Remove(fingerprint);
    }

    /// <summary>
    /// Frees a position in the full ring buffer by shifting the oldest keys forward into the first gap that removed
    /// keys have left. If that gap is too far from the oldest key, drops the oldest key instead.
    /// </summary>
    private void CompactRing()
    {
        int live = 0;
        while (live < MaxHoleDistance && _ring[GetRingIndexAt(live)] != 0) live++;
        if (live == MaxHoleDistance)
        {
            DropOldest();
            return;
        }

        int holes = 1;
        while (live + holes < _ring.Length && _ring[GetRingIndexAt(live + holes)] == 0) holes++;
        for (int i = live - 1; i >= 0; i--)
        {
            uint fingerprint = _ring[GetRingIndexAt(i)];
            int to = GetRingIndexAt(i + holes);
            _cells[Find(fingerprint)] = EncodeCell(fingerprint, to);
            _ring[to] = fingerprint;
        }

        _first += holes;
    }

    private int GetRingIndexAt(int fromOldest) => (int)((_first + fromOldest) % _ring.Length);

    private uint EncodeCell(uint fingerprint, int ringIndex) => (fingerprint & ~_ringIndexMask) | (uint)(ringIndex + 1);

    private int DecodeRingIndex(int cell) => (int)(_cells[cell] & _ringIndexMask) - 1;

    private int FirstBucket(uint fingerprint) => GetBucket(fingerprint * FirstHashMultiplier);

    private int SecondBucket(uint fingerprint) => GetBucket((fingerprint ^ (fingerprint >> 15)) * SecondHashMultiplier);

    private int GetBucket(uint mixed) =>
        (int)((ulong)mixed * (uint)(_cells.Length / CellsPerBucket) >> 32) * CellsPerBucket;

    /// <summary>
    /// Returns the index of the hash table cell for a fingerprint, or -1 if the fingerprint is not in the queue.
    /// </summary>
    private int Find(uint fingerprint)
    {
        int cell = FindIn(FirstBucket(fingerprint), fingerprint);
        return cell >= 0 ? cell : FindIn(SecondBucket(fingerprint), fingerprint);
    }

    private int FindIn(int bucket, uint fingerprint)
    {
        for (int cell = bucket; cell < bucket + CellsPerBucket; cell++)
        {
            if (((_cells[cell] ^ fingerprint) & ~_ringIndexMask) != 0 || _cells[cell] == 0) continue;
            if (_ring[DecodeRingIndex(cell)] == fingerprint) return cell;
        }

        return -1;
    }

    private int AcquireCell(uint fingerprint)
    {
        int first = FirstBucket(fingerprint);
        int second = SecondBucket(fingerprint);
        int bucket = CountUsedCells(first) <= CountUsedCells(second) ? first : second;
        int cell = FindFreeCell(bucket);
        return cell >= 0 ? cell : VacateCell(bucket);
    }

    private int FindFreeCell(int bucket)
    {
        int cell = _cells.AsSpan(bucket, CellsPerBucket).IndexOf(0u);
        return cell < 0 ? cell : bucket + cell;
    }

    /// <summary>
    /// Frees a cell in a full bucket by moving one key to its alternative bucket, and returns the cell's index. If no
    /// key can move, drops the bucket's first key.
    /// </summary>
    private int VacateCell(int bucket)
    {
        for (int cell = bucket; cell < bucket + CellsPerBucket; cell++)
        {
            uint fingerprint = _ring[DecodeRingIndex(cell)];
            int other =
                FindFreeCell(FirstBucket(fingerprint) == bucket ? SecondBucket(fingerprint) : FirstBucket(fingerprint));
            if (other < 0) continue;
            _cells[other] = _cells[cell];
            return cell;
        }

        Clear(bucket);
        return bucket;
    }

    private int CountUsedCells(int bucket) => CellsPerBucket - _cells.AsSpan(bucket, CellsPerBucket).Count(0u);

    private void Clear(int cell)
    {
        _ring[DecodeRingIndex(cell)] = 0;
        _cells[cell] = 0;
        Count--;
    }
}
