using System.Numerics;
using System.Runtime.InteropServices;

namespace Pinyon.Placement;

/// <summary>An immutable set of hash slots, stored as a bitmap.</summary>
internal sealed class SlotSet : IEquatable<SlotSet>
{
    /// <summary>The length in bytes of the bitmap that <see cref="AsBytes"/> returns.</summary>
    public const int ByteLength = KeySlot.Count / 8;

    private const int WordCount = KeySlot.Count / 64;

    private readonly ulong[] _bits;

    private SlotSet(ulong[] bits)
    {
        _bits = bits;
        int count = 0;
        foreach (ulong word in bits) count += BitOperations.PopCount(word);
        Count = count;
    }

    public static SlotSet Empty { get; } = new(new ulong[WordCount]);

    public static SlotSet All { get; } = new([.. Enumerable.Repeat(ulong.MaxValue, WordCount)]);

    public int Count { get; }

    public bool IsEmpty => Count == 0;

    /// <summary>Returns the intersection of two sets.</summary>
    public static SlotSet operator &(SlotSet left, SlotSet right)
    {
        if (left.IsEmpty || right.IsEmpty) return Empty;
        if (left.IsSubsetOf(right)) return left;
        if (right.IsSubsetOf(left)) return right;
        return left.Overlaps(right, flip: 0) ? left.Masked(right, flip: 0) : Empty;
    }

    /// <summary>Returns the union of two sets.</summary>
    public static SlotSet operator |(SlotSet left, SlotSet right)
    {
        if (right.IsSubsetOf(left)) return left;
        if (left.IsSubsetOf(right)) return right;
        var bits = new ulong[WordCount];
        for (int i = 0; i < WordCount; i += Vector<ulong>.Count)
        {
            (new Vector<ulong>(left._bits, i) | new Vector<ulong>(right._bits, i)).CopyTo(bits, i);
        }

        return new SlotSet(bits);
    }

    /// <summary>Returns the slots that are in <paramref name="left"/> but not in <paramref name="right"/>.</summary>
    public static SlotSet operator -(SlotSet left, SlotSet right)
    {
        if (left.IsEmpty || right.IsEmpty) return left;
        if (left.IsSubsetOf(right)) return Empty;
        return left.Overlaps(right, flip: 0) ? left.Masked(right, flip: ulong.MaxValue) : left;
    }

    /// <summary>Creates a set that contains the given slots.</summary>
    public static SlotSet Of(IEnumerable<int> slots)
    {
        var builder = new Builder();
        foreach (int slot in slots) builder.Add(slot);
        return builder.ToSet();
    }

    /// <summary>Reads a bitmap from <see cref="AsBytes"/>. Returns the empty set if the length is wrong.</summary>
    public static SlotSet FromBytes(ReadOnlySpan<byte> bytes) => bytes.Length == ByteLength
        ? new SlotSet(MemoryMarshal.Cast<byte, ulong>(bytes).ToArray())
        : Empty;

    /// <summary>Returns the set as a 2 KiB bitmap with one bit for each slot, lowest slot first.</summary>
    public ReadOnlySpan<byte> AsBytes() => MemoryMarshal.AsBytes(_bits.AsSpan());

    public bool Contains(int slot) => (_bits[slot >> 6] & (1UL << (slot & 63))) != 0;

    /// <summary>Returns the subset of slots that satisfy <paramref name="condition"/>.</summary>
    public SlotSet Where(Func<int, bool> condition)
    {
        if (IsEmpty) return this;
        var bits = new ulong[WordCount];
        for (int word = 0; word < WordCount; word++)
        {
            for (ulong left = _bits[word]; left != 0; left &= left - 1)
            {
                if (condition((word << 6) + BitOperations.TrailingZeroCount(left))) bits[word] |= left & (0 - left);
            }
        }

        return new SlotSet(bits);
    }

    /// <summary>Enumerates the slots in ascending order.</summary>
    public IEnumerable<int> Slots()
    {
        foreach (int slot in this) yield return slot;
    }

    public Enumerator GetEnumerator() => new(_bits);

    public bool Equals(SlotSet? other) =>
        other?.Count == Count && _bits.AsSpan().SequenceEqual(other._bits);

    public override bool Equals(object? obj) => Equals(obj as SlotSet);

    public override int GetHashCode() => Count;

    // The result of an operator is usually empty or equal to an operand. The operators test for that first, which
    // avoids an allocation, and often needs no scan of the bitmaps.
    private bool IsSubsetOf(SlotSet other)
    {
        if (IsEmpty || ReferenceEquals(other, this) || other.Count == KeySlot.Count) return true;
        return Count <= other.Count && !Overlaps(other, flip: ulong.MaxValue);
    }

    // Returns whether Masked would return any slot.
    private bool Overlaps(SlotSet mask, ulong flip)
    {
        ReadOnlySpan<Vector<ulong>> own = MemoryMarshal.Cast<ulong, Vector<ulong>>(_bits);
        ReadOnlySpan<Vector<ulong>> other = MemoryMarshal.Cast<ulong, Vector<ulong>>(mask._bits);
        var flips = new Vector<ulong>(flip);
        for (int i = 0; i < own.Length; i++)
        {
            if ((own[i] & (other[i] ^ flips)) != Vector<ulong>.Zero) return true;
        }

        return false;
    }

    // Returns the slots of this set that are in mask (if flip is 0) or that are not in mask (if flip has all bits set).
    private SlotSet Masked(SlotSet mask, ulong flip)
    {
        var bits = new ulong[WordCount];
        for (int i = 0; i < WordCount; i += Vector<ulong>.Count)
        {
            Vector<ulong> wanted = new Vector<ulong>(mask._bits, i) ^ new Vector<ulong>(flip);
            (new Vector<ulong>(_bits, i) & wanted).CopyTo(bits, i);
        }

        return new SlotSet(bits);
    }

    /// <summary>Collects slots for a new <see cref="SlotSet"/>.</summary>
    public sealed class Builder
    {
        private readonly ulong[] _bits = new ulong[WordCount];

        public void Add(int slot) => _bits[slot >> 6] |= 1UL << (slot & 63);

        /// <summary>Returns the set of the added slots. The builder must not be used afterwards.</summary>
        public SlotSet ToSet() => new(_bits);
    }

    /// <summary>Enumerates the slots of a <see cref="SlotSet"/> in ascending order without allocating.</summary>
    public struct Enumerator(ulong[] bits)
    {
        private int _word = -1;
        private ulong _remainingBits;

        public readonly int Current => (_word << 6) + BitOperations.TrailingZeroCount(_remainingBits);

        public bool MoveNext()
        {
            _remainingBits &= _remainingBits - 1;
            while (_remainingBits == 0 && _word < WordCount - 1) _remainingBits = bits[++_word];
            return _remainingBits != 0;
        }
    }
}
