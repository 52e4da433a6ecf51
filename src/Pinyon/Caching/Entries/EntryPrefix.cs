using System.Buffers.Binary;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Optional entry metadata for which the store has no fields: the data type, content type, tags, refresh times and the
/// "not found" marker. It is stored in front of the value. The store's mark bit
/// (<see cref="Store.EntryInfo.IsMarked"/>) shows whether an entry has a prefix.
/// </summary>
internal readonly ref struct EntryPrefix
{
    // The layout, with sizes in bytes:
    //
    //   kind (1)   [ times ]   [ content type ]   [ count (1)   { length (1)   tag } … ]   value
    //     bit 0: a negative cache entry (a cached "not found")
    //     bit 1: the times are present: refresh at (8), expires at (8), validator length (2), validator
    //     bit 2: tags are present
    //     bit 3: the entry was loaded by a fallback node
    //     bit 4: a content type is present
    //     bits 5 to 7: the data type. A string is 0, so a string needs no prefix.
    //
    // The store removes the entry at its own expiration time, which is later than "expires at" by the
    // stale-if-error period, plus ExpirationPolicy.RevalidationPeriod if the entry has a validator.

    /// <summary>The size of a prefix without times, content type and tags, in bytes.</summary>
    public const int MinLength = 1;

    /// <summary>The maximum size of a prefix, in bytes.</summary>
    public const int MaxLength =
        1 + TimesLength + LoadResult.MaxValidatorLength + ContentTypeCodec.MaxLength + TagList.MaxLength;

    /// <summary>The bit in a prefix's first byte that marks a negative cache entry.</summary>
    public const byte NegativeBit = 1;

    private const byte TimesBit = 2;
    private const byte TagsBit = 4;
    private const byte ProvisionalBit = 8;
    private const byte ContentTypeBit = 16;
    private const int TypeShift = 5;
    private const int ValidatorLengthOffset = 2 * sizeof(long);
    private const int TimesLength = ValidatorLengthOffset + sizeof(ushort);

    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <summary>
    /// Whether this is a negative cache entry, which records that the loader found no value for the key.
    /// </summary>
    public bool IsNegative { get; init; }

    /// <summary>
    /// Whether this entry was loaded by a node that may have missed a write of the key, such as a fallback node.
    /// Another owner's write replaces this entry, even if its version is lower.
    /// </summary>
    public bool IsProvisional { get; init; }

    /// <summary>
    /// The time at which the entry is due to be reloaded, in monotonic milliseconds, or 0 if the prefix contains no
    /// times.
    /// </summary>
    public long RefreshAt { get; init; }

    /// <summary>
    /// The time at which the entry's time to live ends, in monotonic milliseconds, or 0 if the entry does not expire or
    /// the prefix contains no times.
    /// </summary>
    public long ExpiresAt { get; init; }

    /// <summary>The <see cref="LoadResult.Validator"/> in ASCII, or empty. It is stored only with the times.</summary>
    public ReadOnlySpan<byte> Validator { get; init; }

    /// <summary>The content type in <see cref="ContentTypeCodec"/> format, or an empty span if there is none.</summary>
    public ReadOnlySpan<byte> ContentType { get; init; }

    /// <summary>The entry's tags in <see cref="TagList"/> format, or an empty span if the entry has no tags.</summary>
    public ReadOnlySpan<byte> Tags { get; init; }

    /// <summary>Whether the prefix contains any information and must therefore be stored with the value.</summary>
    public bool IsNeeded => IsNegative || IsProvisional || Type is not EntryType.String || Length > MinLength;

    public int Length => 1 + (RefreshAt == 0 ? 0 : TimesLength + Validator.Length) + ContentType.Length + Tags.Length;

    /// <summary>
    /// Parses the metadata prefix at the start of an entry's stored bytes. Call it only for an entry that has a prefix
    /// (<see cref="Store.EntryInfo.IsMarked"/>).
    /// </summary>
    public static EntryPrefix Read(ReadOnlySpan<byte> stored)
    {
        byte kind = stored[0];
        ReadOnlySpan<byte> rest = stored[1..];
        long refreshAt = 0;
        long expiresAt = 0;
        ReadOnlySpan<byte> validator = default;
        if ((kind & TimesBit) != 0)
        {
            refreshAt = BinaryPrimitives.ReadInt64LittleEndian(rest);
            expiresAt = BinaryPrimitives.ReadInt64LittleEndian(rest[sizeof(long)..]);
            validator = rest.Slice(TimesLength, BinaryPrimitives.ReadUInt16LittleEndian(rest[ValidatorLengthOffset..]));
            rest = rest[(TimesLength + validator.Length)..];
        }

        int contentTypeLength = (kind & ContentTypeBit) == 0 ? 0 : ContentTypeCodec.GetEncodedLength(rest);
        ReadOnlySpan<byte> contentType = rest[..contentTypeLength];
        rest = rest[contentTypeLength..];
        ReadOnlySpan<byte> tags = (kind & TagsBit) == 0 ? default : rest[..TagList.GetEncodedLength(rest)];
        return new EntryPrefix
        {
            Type = (EntryType)(kind >> TypeShift),
            IsNegative = (kind & NegativeBit) != 0,
            IsProvisional = (kind & ProvisionalBit) != 0,
            RefreshAt = refreshAt,
            ExpiresAt = expiresAt,
            Validator = validator,
            ContentType = contentType,
            Tags = tags,
        };
    }

    /// <summary>Returns a new array with the encoded prefix followed by <paramref name="value"/>.</summary>
    public byte[] Encode(ReadOnlySpan<byte> value)
    {
        var stored = new byte[Length + value.Length];
        WriteTo(stored);
        value.CopyTo(stored.AsSpan(Length));
        return stored;
    }

    /// <summary>Encodes the prefix into the first <see cref="Length"/> bytes of <paramref name="stored"/>.</summary>
    public void WriteTo(scoped Span<byte> stored)
    {
        bool hasTimes = RefreshAt != 0;
        stored[0] = (byte)((int)Type << TypeShift);
        if (IsNegative) stored[0] |= NegativeBit;
        if (hasTimes) stored[0] |= TimesBit;
        if (!Tags.IsEmpty) stored[0] |= TagsBit;
        if (IsProvisional) stored[0] |= ProvisionalBit;
        if (!ContentType.IsEmpty) stored[0] |= ContentTypeBit;
        Span<byte> rest = stored[1..];
        if (hasTimes)
        {
            BinaryPrimitives.WriteInt64LittleEndian(rest, RefreshAt);
            BinaryPrimitives.WriteInt64LittleEndian(rest[sizeof(long)..], ExpiresAt);
            BinaryPrimitives.WriteUInt16LittleEndian(rest[ValidatorLengthOffset..], (ushort)Validator.Length);
            Validator.CopyTo(rest[TimesLength..]);
            rest = rest[(TimesLength + Validator.Length)..];
        }

        if (!ContentType.IsEmpty) ContentType.CopyTo(rest);
        if (!Tags.IsEmpty) Tags.CopyTo(rest[ContentType.Length..]);
    }
}
