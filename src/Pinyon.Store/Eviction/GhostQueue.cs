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
    private const int SlotsPerBucket = 16;
    private const int UsedPerBucket = 14;
    private const int OfRoomForHoles = 16;
    private const int FarthestHole = 1 << 14;
    private const int MostRoom = 1 << 29;
    private const uint FirstSpread = 0x9E3779B1;
    private const uint SecondSpread = 0x85EBCA6B;

    private uint[] _ring;
    private uint[] _slots;
    private uint _placeMask;
    private long _first;
    private long _next;

    /// <summary>
    /// Creates a queue that holds up to <paramref name="room"/> keys. <see cref="Resize"/> changes the capacity.
    /// </summary>
    public GhostQueue(long room)
    {
        Room = (int)Math.Clamp(room, 1, MostRoom);
        Allocate();
    }

    /// <summary>The maximum number of evicted keys that the queue holds.</summary>
    public int Room { get; private set; }

    public int Count { get; private set; }

    public long Bytes => (long)(_ring.Length + _slots.Length) * sizeof(uint);

    /// <summary>Records a key that was just evicted, dropping the oldest key if the queue is full.</summary>
    public void Add(ulong hash)
    {
        uint print = Print(hash);
        Take(print);
        while (Count >= Room) ForgetOldest();
        while (_next - _first >= _ring.Length) MakePlace();
        Append(print);
    }

    /// <summary>Removes a key from the queue, and returns whether the key was present.</summary>
    public bool Take(ulong hash) => Take(Print(hash));

    /// <summary>
    /// Changes the queue's capacity, dropping the oldest keys if necessary. Allocates only if the capacity exceeds all
    /// earlier capacities.
    /// </summary>
    public void Resize(long room)
    {
        int wanted = (int)Math.Clamp(room, 1, MostRoom);
        while (Count > wanted) ForgetOldest();
        Room = wanted;
        if (RingFor(wanted) <= _ring.Length) return;

        uint[] old = _ring;
        long first = _first;
        long next = _next;
        Allocate();
        for (long i = first; i < next; i++)
        {
            uint print = old[i % old.Length];
            if (print != 0) Append(print);
        }
    }

    private static uint Print(ulong hash) => Math.Max((uint)(hash >> 32) ^ (uint)hash, 1);

    private static long RingFor(int room) => room + room / OfRoomForHoles + 1;

    [MemberNotNull(nameof(_ring), nameof(_slots))]
    private void Allocate()
    {
        _ring = new uint[RingFor(Room)];
        _slots = new uint[((long)Room + UsedPerBucket - 1) / UsedPerBucket * SlotsPerBucket];
        _placeMask = uint.MaxValue >> int.LeadingZeroCount(_ring.Length);
        _first = _next = 0;
        Count = 0;
    }

    private bool Take(uint print)
    {
        int slot = Find(print);
        if (slot < 0) return false;
        Clear(slot);
        return true;
    }

    private void Append(uint print)
    {
        int place = (int)(_next++ % _ring.Length);
        int slot = FreeSlot(print);
        _ring[place] = print;
        _slots[slot] = SlotOf(print, place);
        Count++;
    }

    private void ForgetOldest()
    {
        uint print = _ring[_first++ % _ring.Length];
        if (print != 0) Take(print);
    }

    /// <summary>
    /// Frees a position in the full ring buffer by closing the holes nearest to the oldest keys. If the first hole is
    /// too far away, drops the oldest key instead.
    /// </summary>
    private void MakePlace()
    {
        int live = 0;
        while (live < FarthestHole && _ring[PlaceAt(live)] != 0) live++;
        if (live == FarthestHole)
        {
            ForgetOldest();
            return;
        }

        int holes = 1;
        while (live + holes < _ring.Length && _ring[PlaceAt(live + holes)] == 0) holes++;
        for (int i = live - 1; i >= 0; i--)
        {
            uint print = _ring[PlaceAt(i)];
            int to = PlaceAt(i + holes);
            _slots[Find(print)] = SlotOf(print, to);
            _ring[to] = print;
        }

        _first += holes;
    }

    private int PlaceAt(int fromOldest) => (int)((_first + fromOldest) % _ring.Length);

    private uint SlotOf(uint print, int place) => (print & ~_placeMask) | (uint)(place + 1);

    private int PlaceOf(int slot) => (int)(_slots[slot] & _placeMask) - 1;

    private int FirstBucket(uint print) => BucketOf(print * FirstSpread);

    private int SecondBucket(uint print) => BucketOf((print ^ (print >> 15)) * SecondSpread);

    private int BucketOf(uint mixed) =>
        (int)((ulong)mixed * (uint)(_slots.Length / SlotsPerBucket) >> 32) * SlotsPerBucket;

    /// <summary>
    /// Returns the index of the hash table cell for a fingerprint, or -1 if the fingerprint is not in the queue.
    /// </summary>
    private int Find(uint print)
    {
        int slot = FindIn(FirstBucket(print), print);
        return slot >= 0 ? slot : FindIn(SecondBucket(print), print);
    }

    private int FindIn(int bucket, uint print)
    {
        for (int slot = bucket; slot < bucket + SlotsPerBucket; slot++)
        {
            if (((_slots[slot] ^ print) & ~_placeMask) != 0 || _slots[slot] == 0) continue;
            if (_ring[PlaceOf(slot)] == print) return slot;
        }

        return -1;
    }

    private int FreeSlot(uint print)
    {
        int first = FirstBucket(print);
        int second = SecondBucket(print);
        int bucket = Used(first) <= Used(second) ? first : second;
        int slot = FreeSlotIn(bucket);
        return slot >= 0 ? slot : EmptySlotIn(bucket);
    }

    private int FreeSlotIn(int bucket)
    {
        int slot = _slots.AsSpan(bucket, SlotsPerBucket).IndexOf(0u);
        return slot < 0 ? slot : bucket + slot;
    }

    /// <summary>
    /// Frees a cell in a full bucket by moving one key to its alternative bucket, and returns the cell's index. If no
    /// key can move, drops the bucket's first key.
    /// </summary>
    private int EmptySlotIn(int bucket)
    {
        for (int slot = bucket; slot < bucket + SlotsPerBucket; slot++)
        {
            uint print = _ring[PlaceOf(slot)];
            int other = FreeSlotIn(FirstBucket(print) == bucket ? SecondBucket(print) : FirstBucket(print));
            if (other < 0) continue;
            _slots[other] = _slots[slot];
            return slot;
        }

        Clear(bucket);
        return bucket;
    }

    private int Used(int bucket) => SlotsPerBucket - _slots.AsSpan(bucket, SlotsPerBucket).Count(0u);

    private void Clear(int slot)
    {
        _ring[PlaceOf(slot)] = 0;
        _slots[slot] = 0;
        Count--;
    }
}
