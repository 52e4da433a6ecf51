using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Values;

namespace Pinyon.Placement;

/// <summary>An immutable set of hash slots.</summary>
/// <remarks>
/// Like a container of a Roaring bitmap (Chambi et al., 2016), a small set is a sorted array, and any other set is a
/// bitmap. Two members of a large cluster share only a few slots, so most operations there need not scan 2 KB.
/// </remarks>
internal sealed class SlotSet : IEquatable<SlotSet>
{
    /// <summary>The length in bytes of the bitmap that <see cref="AsBytes"/> returns.</summary>
    public const int ByteLength = KeySlot.Count / 8;

    private const int WordCount = KeySlot.Count / 64;
    private const int MaxArrayLength = 64;

    // Exactly one of the two is set, depending on the count.
    private readonly ushort[]? _array;
    private readonly ulong[]? _bits;

    private SlotSet(ushort[] array)
    {
        _array = array;
        Count = array.Length;
    }

    private SlotSet(ulong[] bits, int count)
    {
        _bits = bits;
        Count = count;
    }

    public static SlotSet Empty { get; } = new([]);

    public static SlotSet All { get; } = new([.. Enumerable.Repeat(ulong.MaxValue, WordCount)], KeySlot.Count);

    public int Count { get; }

    public bool IsEmpty => Count == 0;

    /// <summary>The <see cref="StableHash"/> of <see cref="AsBytes"/>, which is computed on first use.</summary>
    public ulong Checksum
    {
        get
        {
            if (Volatile.Read(ref field) == 0) Volatile.Write(ref field, StableHash.Of(AsBytes()));
            return field;
        }
    }

    // The result of an operator is usually empty or equal to an operand, and then needs no allocation.

    /// <summary>Returns the intersection of two sets.</summary>
    public static SlotSet operator &(SlotSet left, SlotSet right) =>
        left.Count <= right.Count ? left.Filter(right, isInMask: true) : right.Filter(left, isInMask: true);

    /// <summary>Returns the union of two sets.</summary>
    public static SlotSet operator |(SlotSet left, SlotSet right)
    {
        if (right.IsSubsetOf(left)) return left;
        return left.IsSubsetOf(right) ? right : Merge(left, right);
    }

    /// <summary>Returns the slots that are in <paramref name="left"/> but not in <paramref name="right"/>.</summary>
    public static SlotSet operator -(SlotSet left, SlotSet right) =>
        left.Overlaps(right) ? left.Filter(right, isInMask: false) : left;

    /// <summary>Returns the slots that are in exactly one of two sets.</summary>
    public static SlotSet operator ^(SlotSet left, SlotSet right) =>
        left.Equals(right) ? Empty : Toggle(left, right);

    /// <summary>Creates a set that contains the given slots.</summary>
    public static SlotSet Of(IEnumerable<int> slots)
    {
        var builder = new Builder(stackalloc byte[ByteLength]);
        foreach (int slot in slots) builder.Add(slot);
        return builder.ToSet();
    }

    /// <summary>Returns the union of the sets of all items.</summary>
    public static SlotSet Union<T>(IEnumerable<T> items, Func<T, SlotSet> getSlots)
    {
        var builder = new Builder(stackalloc byte[ByteLength]);
        bool isEmpty = true;
        foreach (T item in items)
        {
            SlotSet slots = getSlots(item);
            builder.Add(slots);
            isEmpty &= slots.IsEmpty;
        }

        return isEmpty ? Empty : builder.ToSet();
    }

    /// <summary>Reads a bitmap from <see cref="AsBytes"/>. Returns the empty set if the length is wrong.</summary>
    public static SlotSet FromBytes(ReadOnlySpan<byte> bytes) =>
        bytes.Length == ByteLength ? FromBits(MemoryMarshal.Cast<byte, ulong>(bytes)) : Empty;

    /// <summary>Returns the set as a 2 KiB bitmap with one bit for each slot, lowest slot first.</summary>
    public ReadOnlySpan<byte> AsBytes()
    {
        if (_bits is not null) return MemoryMarshal.AsBytes(_bits.AsSpan());
        byte[] bytes = new byte[ByteLength];
        new Builder(bytes).Add(this);
        return bytes;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Contains(int slot) =>
        _bits is null ? _array.AsSpan().Contains((ushort)slot) : (_bits[slot >> 6] & (1UL << (slot & 63))) != 0;

    /// <summary>Returns whether the two sets have a slot in common.</summary>
    public bool Overlaps(SlotSet other) =>
        Count <= other.Count ? HasAny(other, isInMask: true) : other.HasAny(this, isInMask: true);

    /// <summary>Returns the subset of slots that satisfy <paramref name="condition"/>.</summary>
    public SlotSet Where(Func<int, bool> condition)
    {
        if (IsEmpty) return this;
        var builder = new Builder(stackalloc byte[ByteLength]);
        foreach (int slot in this)
        {
            if (condition(slot)) builder.Add(slot);
        }

        return builder.ToSet();
    }

    /// <summary>Splits the set into <paramref name="count"/> sets, given the index of each slot's set.</summary>
    public SlotSet[] Partition(int count, Func<int, int> getIndex)
    {
        var parts = new List<int>?[count];
        foreach (int slot in this) (parts[getIndex(slot)] ??= []).Add(slot);
        return Array.ConvertAll(parts, static part => part is null ? Empty : Of(part));
    }

    /// <summary>Enumerates the slots in ascending order.</summary>
    public IEnumerable<int> Slots()
    {
        foreach (int slot in this) yield return slot;
    }

    public Enumerator GetEnumerator() => new(this);

    public bool Equals(SlotSet? other) => other?.Count == Count
        && _array.AsSpan().SequenceEqual(other._array)
        && _bits.AsSpan().SequenceEqual(other._bits);

    public override bool Equals(object? obj) => Equals(obj as SlotSet);

    public override int GetHashCode() => Count;

    private static SlotSet FromBits(ReadOnlySpan<ulong> bits)
    {
        int count = 0;
        foreach (ulong word in bits) count += BitOperations.PopCount(word);
        if (count == 0) return Empty;
        if (count > MaxArrayLength) return new SlotSet(bits.ToArray(), count);

        var array = new ushort[count];
        for (int word = 0, length = 0; length < count; word++)
        {
            for (ulong remaining = bits[word]; remaining != 0; remaining &= remaining - 1)
            {
                array[length++] = (ushort)((word << 6) + BitOperations.TrailingZeroCount(remaining));
            }
        }

        return new SlotSet(array);
    }

    private static SlotSet Merge(SlotSet left, SlotSet right)
    {
        var builder = new Builder(stackalloc byte[ByteLength]);
        builder.Add(left);
        builder.Add(right);
        return builder.ToSet();
    }

    private static SlotSet Toggle(SlotSet left, SlotSet right)
    {
        if (left._bits is null || right._bits is null) return (left - right) | (right - left);
        Span<ulong> bits = stackalloc ulong[WordCount];
        for (int i = 0; i < bits.Length; i++) bits[i] = left._bits[i] ^ right._bits[i];
        return FromBits(bits);
    }

    private static Vector<byte> GetFlip(bool isInMask) => isInMask ? Vector<byte>.Zero : Vector<byte>.AllBitsSet;

    private ReadOnlySpan<Vector<byte>> AsVectors() => MemoryMarshal.Cast<byte, Vector<byte>>(AsBytes());

    private bool IsSubsetOf(SlotSet other) => !HasAny(other, isInMask: false);

    // Returns whether Filter would return any slot.
    private bool HasAny(SlotSet mask, bool isInMask)
    {
        if (IsEmpty) return false;
        if (ReferenceEquals(mask, this) || mask.Count == KeySlot.Count) return isInMask;
        if (!isInMask && Count > mask.Count) return true;
        if (_array is not null)
        {
            foreach (ushort slot in _array)
            {
                if (mask.Contains(slot) == isInMask) return true;
            }

            return false;
        }

        ReadOnlySpan<Vector<byte>> own = AsVectors();
        ReadOnlySpan<Vector<byte>> other = mask.AsVectors();
        Vector<byte> flip = GetFlip(isInMask);
        for (int i = 0; i < own.Length; i++)
        {
            if ((own[i] & (other[i] ^ flip)) != Vector<byte>.Zero) return true;
        }

        return false;
    }

    // Returns the slots of this set that are in the mask, or those that are not.
    private SlotSet Filter(SlotSet mask, bool isInMask)
    {
        if (!HasAny(mask, isInMask)) return Empty;
        if (isInMask && IsSubsetOf(mask)) return this;
        return _array is null ? FilterBits(mask, isInMask) : FilterArray(mask, isInMask);
    }

    private SlotSet FilterArray(SlotSet mask, bool isInMask)
    {
        Span<ushort> slots = stackalloc ushort[MaxArrayLength];
        int count = 0;
        foreach (ushort slot in _array!)
        {
            if (mask.Contains(slot) == isInMask) slots[count++] = slot;
        }

        return new SlotSet(slots[..count].ToArray());
    }

    private SlotSet FilterBits(SlotSet mask, bool isInMask)
    {
        Span<byte> bytes = stackalloc byte[ByteLength];
        new Builder(bytes).Add(mask);
        Span<Vector<byte>> result = MemoryMarshal.Cast<byte, Vector<byte>>(bytes);
        ReadOnlySpan<Vector<byte>> own = AsVectors();
        Vector<byte> flip = GetFlip(isInMask);
        for (int i = 0; i < own.Length; i++) result[i] = own[i] & (result[i] ^ flip);
        return FromBytes(bytes);
    }

    /// <summary>Collects slots for a new <see cref="SlotSet"/>.</summary>
    public readonly ref struct Builder
    {
        private readonly Span<byte> _bitmap;

        /// <summary>Creates an empty builder in a buffer of <see cref="ByteLength"/> bytes.</summary>
        public Builder(Span<byte> buffer)
        {
            buffer.Clear();
            _bitmap = buffer;
        }

        public void Add(int slot) => _bitmap[slot >> 3] |= (byte)(1 << (slot & 7));

        public void Add(SlotSet slots)
        {
            if (slots._array is not null)
            {
                foreach (ushort slot in slots._array) Add(slot);
                return;
            }

            Span<Vector<byte>> own = MemoryMarshal.Cast<byte, Vector<byte>>(_bitmap);
            ReadOnlySpan<Vector<byte>> added = slots.AsVectors();
            for (int i = 0; i < own.Length; i++) own[i] |= added[i];
        }

        public SlotSet ToSet() => FromBytes(_bitmap);
    }

    /// <summary>Enumerates the slots of a <see cref="SlotSet"/> in ascending order without allocating.</summary>
    public struct Enumerator(SlotSet set)
    {
        private int _index = -1;
        private ulong _remainingBits;

        public readonly int Current =>
            set._array?[_index] ?? (_index << 6) + BitOperations.TrailingZeroCount(_remainingBits);

        public bool MoveNext()
        {
            if (set._bits is not { } bits) return ++_index < set.Count;
            _remainingBits &= _remainingBits - 1;
            while (_remainingBits == 0 && _index < WordCount - 1) _remainingBits = bits[++_index];
            return _remainingBits != 0;
        }
    }
}
