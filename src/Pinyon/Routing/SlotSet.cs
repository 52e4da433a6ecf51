using System.Numerics;
using System.Runtime.InteropServices;

namespace Pinyon.Routing;

/// <summary>Immutable: a set of slots, one bit for each.</summary>
internal sealed class SlotSet
{
    /// <summary>The length of <see cref="ToBytes"/>.</summary>
    public const int Bytes = KeySlot.Count / 8;

    private const int Words = KeySlot.Count / 64;

    private readonly ulong[] _bits;

    private SlotSet(ulong[] bits)
    {
        _bits = bits;
        int count = 0;
        foreach (ulong word in bits) count += BitOperations.PopCount(word);
        Count = count;
    }

    public static SlotSet Empty { get; } = new(new ulong[Words]);

    public static SlotSet All { get; } = new([.. Enumerable.Repeat(ulong.MaxValue, Words)]);

    public int Count { get; }

    public bool IsEmpty => Count == 0;

    /// <summary>The slots that are in both.</summary>
    public static SlotSet operator &(SlotSet left, SlotSet right)
    {
        if (left.IsEmpty || right.IsEmpty) return Empty;
        return left.Masked(right, flip: 0);
    }

    /// <summary>The slots that are in one of them, or in both.</summary>
    public static SlotSet operator |(SlotSet left, SlotSet right)
    {
        if (left.IsEmpty) return right;
        if (right.IsEmpty) return left;
        var bits = new ulong[Words];
        for (int i = 0; i < Words; i++) bits[i] = left._bits[i] | right._bits[i];
        return new SlotSet(bits);
    }

    /// <summary>The slots that are in the first one alone.</summary>
    public static SlotSet operator -(SlotSet left, SlotSet right)
    {
        if (left.IsEmpty || right.IsEmpty) return left;
        return left.Masked(right, flip: ulong.MaxValue);
    }

    /// <summary>These slots.</summary>
    public static SlotSet Of(IEnumerable<int> slots)
    {
        var bits = new ulong[Words];
        foreach (int slot in slots) bits[slot >> 6] |= 1UL << (slot & 63);
        return new SlotSet(bits);
    }

    /// <summary>Reads what <see cref="ToBytes"/> made; anything else is an empty set.</summary>
    public static SlotSet FromBytes(ReadOnlySpan<byte> bytes) => bytes.Length == Bytes
        ? new SlotSet(MemoryMarshal.Cast<byte, ulong>(bytes).ToArray())
        : Empty;

    /// <summary>A bit for each slot, the lowest first: 2 KiB.</summary>
    public byte[] ToBytes() => MemoryMarshal.AsBytes(_bits.AsSpan()).ToArray();

    public bool Contains(int slot) => (_bits[slot >> 6] & (1UL << (slot & 63))) != 0;

    /// <summary>Those of the slots that a condition holds for.</summary>
    public SlotSet Where(Func<int, bool> condition)
    {
        if (IsEmpty) return this;
        var bits = new ulong[Words];
        for (int word = 0; word < Words; word++)
        {
            for (ulong left = _bits[word]; left != 0; left &= left - 1)
            {
                if (condition((word << 6) + BitOperations.TrailingZeroCount(left))) bits[word] |= left & (0 - left);
            }
        }

        return new SlotSet(bits);
    }

    /// <summary>The slots in the set, in ascending order.</summary>
    public IEnumerable<int> Slots()
    {
        foreach (int slot in this) yield return slot;
    }

    public Enumerator GetEnumerator() => new(_bits);

    // Most results are nothing, or the same set: these allocate nothing, so an idle node makes no garbage of them.
    private SlotSet Masked(SlotSet mask, ulong flip)
    {
        Span<ulong> bits = stackalloc ulong[Words];
        for (int i = 0; i < Words; i += Vector<ulong>.Count)
        {
            Vector<ulong> wanted = new Vector<ulong>(mask._bits, i) ^ new Vector<ulong>(flip);
            (new Vector<ulong>(_bits, i) & wanted).CopyTo(bits[i..]);
        }

        return !bits.ContainsAnyExcept(0UL) ? Empty : bits.SequenceEqual(_bits) ? this : new SlotSet(bits.ToArray());
    }

    /// <summary>Goes through the slots in ascending order.</summary>
    public struct Enumerator(ulong[] bits)
    {
        private int _word = -1;
        private ulong _left;

        public readonly int Current => (_word << 6) + BitOperations.TrailingZeroCount(_left);

        public bool MoveNext()
        {
            _left &= _left - 1;
            while (_left == 0 && _word < Words - 1) _left = bits[++_word];
            return _left != 0;
        }
    }
}
