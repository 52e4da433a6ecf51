using System.Runtime.CompilerServices;

namespace Pinyon.Resp.Collections;

/// <summary>
/// One item of a collection: a field and its value, a member and its score, or a member or element without a value.
/// </summary>
internal readonly ref struct Item(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value = default, long expiresAt = 0)
{
    // An item is encoded as follows. The lengths are unsigned LEB128 numbers.
    //
    //     2 × name length + (1 if the value is not empty) · [value length] · name · [value]
    //     2 × name length + 1 · 0 · expiration time i64 · value length · name · value        a field that expires

    /// <summary>The field of a hash, the member of a set or sorted set, or the element of a list.</summary>
    public ReadOnlySpan<byte> Name { get; } = name;

    /// <summary>The value of a hash's field, or the encoded score of a sorted set's member.</summary>
    public ReadOnlySpan<byte> Value { get; } = value;

    /// <summary>The Unix time in milliseconds at which a hash's field expires, or 0 for never.</summary>
    public long ExpiresAt { get; } = expiresAt;

    /// <summary>The score of a sorted set's member.</summary>
    public double Score =>
        Value.Length == sizeof(double) ? BitConverter.ToDouble(Value) : throw CollectionErrors.Malformed();

    public int EncodedLength =>
        GetNumberLength(2 * Name.Length) + Name.Length + (HasValueLength ? GetNumberLength(Value.Length) : 0)
        + Value.Length + (ExpiresAt == 0 ? 0 : 1 + sizeof(long));

    private bool HasValueLength => ((uint)Value.Length | ExpiresAt) != 0;

    /// <summary>Decodes the item at <paramref name="position"/>, and advances the position past the item.</summary>
    /// <exception cref="CacheException">The bytes are not an item.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Item Read(ReadOnlySpan<byte> items, scoped ref int position)
    {
        uint header = ReadNumber(items, ref position);
        uint nameLength = header >> 1;
        uint valueLength = (header & 1) == 0 ? 0 : ReadNumber(items, ref position);
        long expiresAt = 0;
        if (valueLength == 0 && (header & 1) != 0)
        {
            if (items.Length - position < sizeof(long)) throw CollectionErrors.Malformed();
            expiresAt = BitConverter.ToInt64(items[position..]);
            if (expiresAt <= 0) throw CollectionErrors.Malformed();
            (valueLength, position) = ReadLongNumber(items, position + sizeof(long));
        }

        if ((long)nameLength + valueLength > items.Length - position) throw CollectionErrors.Malformed();

        ReadOnlySpan<byte> bytes = items.Slice(position, (int)(nameLength + valueLength));
        position += bytes.Length;
        return new Item(bytes[..(int)nameLength], bytes[(int)nameLength..], expiresAt);
    }

    /// <summary>Returns the position after the item at <paramref name="position"/>, which is not validated.</summary>
    /// <param name="items">The encoded items.</param>
    /// <param name="position">The position of the item.</param>
    /// <param name="name">The position and the length of the item's name.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Skip(ReadOnlySpan<byte> items, int position, out (int Start, int Length) name)
    {
        // Most lengths take one byte.
        int header = items[position];
        name = (position + 1, header >> 1);
        if ((header & 0x81) == 0) return name.Start + name.Length;
        int valueLength = (uint)name.Start < (uint)items.Length ? items[name.Start++] : 0;
        if (header < 0x80 && valueLength is > 0 and < 0x80) return name.Start + name.Length + valueLength;

        (name.Start, name.Length, int end) = SkipLong(items, position);
        return end;
    }

    public bool HasExpired(long now) => ExpiresAt != 0 && ExpiresAt <= now;

    /// <summary>Encodes the item into <see cref="EncodedLength"/> bytes.</summary>
    public void WriteTo(Span<byte> destination)
    {
        int position = WriteNumber(destination, (2 * Name.Length) + (HasValueLength ? 1 : 0));
        if (ExpiresAt != 0)
        {
            destination[position] = 0;
            BitConverter.TryWriteBytes(destination[(position + 1)..], ExpiresAt);
            position += 1 + sizeof(long);
        }

        if (HasValueLength) position += WriteNumber(destination[position..], Value.Length);
        Name.CopyTo(destination[position..]);
        Value.CopyTo(destination[(position + Name.Length)..]);
    }

    /// <summary>Writes an unsigned LEB128 number, and returns its length.</summary>
    public static int WriteNumber(Span<byte> destination, int number)
    {
        int length = 0;
        for (; number >= 0x80; number >>= 7) destination[length++] = (byte)(number | 0x80);
        destination[length] = (byte)number;
        return length + 1;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (int NameStart, int NameLength, int End) SkipLong(ReadOnlySpan<byte> items, int position)
    {
        Item item = Read(items, ref position);
        return (position - item.Value.Length - item.Name.Length, item.Name.Length, position);
    }

    private static int GetNumberLength(int number) => number < 0x80 ? 1 : (int.Log2(number) / 7) + 1;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint ReadNumber(ReadOnlySpan<byte> bytes, ref int position)
    {
        if ((uint)position < (uint)bytes.Length && bytes[position] < 0x80) return bytes[position++];
        (uint number, position) = ReadLongNumber(bytes, position);
        return number;
    }

    // Takes the position by value, so that the callers' loops can keep it in a register.
    private static (uint Number, int End) ReadLongNumber(ReadOnlySpan<byte> bytes, int position)
    {
        uint number = 0;
        for (int shift = 0; shift < 32 && position < bytes.Length; shift += 7)
        {
            byte next = bytes[position++];
            number |= (uint)(next & 0x7F) << shift;
            if (next < 0x80) return (number, position);
        }

        throw CollectionErrors.Malformed();
    }
}
