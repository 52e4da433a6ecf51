using System.Buffers.Binary;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Optional entry metadata for which the store has no fields: the data type, content type, tags, and what a load adds.
/// It is stored in front of the value. The store's mark bit
/// (<see cref="Store.EntryInfo.IsMarked"/>) shows whether an entry has a prefix.
/// </summary>
internal readonly ref struct EntryPrefix
{
    // The layout, with sizes in bytes:
    //
    //   kind (1)   [ load section ]   [ content type ]   [ count (1)   { length (1)   tag } … ]   value
    //     bit 0: a negative cache entry (a cached "not found")
    //     bit 1: the load section is present
    //     bit 2: tags are present
    //     bit 3: the entry is provisional (see IsProvisional)
    //     bit 4: a content type is present
    //     bits 5 to 7: the data type. A string is 0, so a string needs no prefix.
    //
    // The load section is one byte of LoadParts, followed by the parts that it names:
    //
    //   [ origin stamp (8) ]   [ ETag version (8) ]   [ stale-while-revalidate period (8) ]
    //   [ refresh at (8)   expires at (8)   validator length (2)   validator ]
    //
    // The store removes the entry at its own expiration time. That is later than "expires at" by the sum of the
    // stale-while-revalidate period, the stale-if-error period and, if the entry has a validator,
    // ExpirationPolicy.GetRevalidationPeriod. Each period starts at "expires at"; the sum only saves a field. A purged
    // entry has no validator, but stays for the lifetime of a tombstone, so that no older copy can replace it.

    /// <summary>The size of a prefix without load section, content type and tags, in bytes.</summary>
    public const int MinLength = 1;

    /// <summary>The maximum size of a prefix, in bytes.</summary>
    public const int MaxLength =
        1 + MaxLoadSectionLength + ContentTypeCodec.MaxLength + TagList.MaxLength;

    /// <summary>The bit in a prefix's first byte that marks a negative cache entry.</summary>
    public const byte NegativeBit = 1;

    private const byte LoadSectionBit = 2;
    private const byte TagsBit = 4;
    private const byte ProvisionalBit = 8;
    private const byte ContentTypeBit = 16;
    private const int TypeShift = 5;
    private const int TimesLength = (2 * sizeof(long)) + sizeof(ushort);
    private const int MaxLoadSectionLength = 1 + (3 * sizeof(long)) + TimesLength + LoadResult.MaxValidatorLength;

    [Flags]
    private enum LoadParts : byte
    {
        None = 0,
        OriginStamp = 1,
        ETagVersion = 2,
        StaleWhileRevalidate = 4,
        Times = 8,
        Purged = 16,
    }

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

    /// <summary>The <see cref="GroupOptions.OriginStamp"/> of the group that loaded the entry, or 0 for none.</summary>
    public ulong OriginStamp { get; init; }

    /// <summary>
    /// The version that the entry had before its origin confirmed the value, which remains its ETag. It is 0 if the
    /// entry's own version is the ETag.
    /// </summary>
    public ulong ETagVersion { get; init; }

    /// <summary>For how many milliseconds after its expiration the value is served while it is reloaded.</summary>
    public long StaleWhileRevalidate { get; init; }

    /// <summary>Whether a soft purge has expired the entry.</summary>
    public bool IsPurged { get; init; }

    /// <summary>The content type in <see cref="ContentTypeCodec"/> format, or an empty span if there is none.</summary>
    public ReadOnlySpan<byte> ContentType { get; init; }

    /// <summary>The entry's tags in <see cref="TagList"/> format, or an empty span if the entry has no tags.</summary>
    public ReadOnlySpan<byte> Tags { get; init; }

    /// <summary>Whether the prefix contains any information and must therefore be stored with the value.</summary>
    public bool IsNeeded => IsFromLoad || Type is not EntryType.String || (ContentType.Length | Tags.Length) != 0;

    /// <summary>Whether the prefix contains information that only a group with a loader produces.</summary>
    public bool IsFromLoad => IsNegative || IsProvisional || HasLoadSection;

    public int Length => 1 + (HasLoadSection ? LoadSectionLength : 0) + ContentType.Length + Tags.Length;

    // The other parts of the section exist only together with the times.
    private bool HasLoadSection => ((ulong)RefreshAt | OriginStamp | ETagVersion) != 0;

    private int LoadSectionLength => 1
        + (OriginStamp == 0 ? 0 : sizeof(ulong))
        + (ETagVersion == 0 ? 0 : sizeof(ulong))
        + (StaleWhileRevalidate == 0 ? 0 : sizeof(long))
        + (RefreshAt == 0 ? 0 : TimesLength + Validator.Length);

    /// <summary>
    /// Parses the metadata prefix at the start of an entry's stored bytes. Call it only for an entry that has a prefix
    /// (<see cref="Store.EntryInfo.IsMarked"/>).
    /// </summary>
    public static EntryPrefix Read(ReadOnlySpan<byte> stored)
    {
        byte kind = stored[0];
        ReadOnlySpan<byte> rest = stored[1..];
        LoadParts parts = LoadParts.None;
        if ((kind & LoadSectionBit) != 0)
        {
            parts = (LoadParts)rest[0];
            rest = rest[1..];
        }

        long originStamp = parts.HasFlag(LoadParts.OriginStamp) ? TakeNumber(ref rest) : 0;
        long eTagVersion = parts.HasFlag(LoadParts.ETagVersion) ? TakeNumber(ref rest) : 0;
        long staleWhileRevalidate = parts.HasFlag(LoadParts.StaleWhileRevalidate) ? TakeNumber(ref rest) : 0;
        long refreshAt = 0;
        long expiresAt = 0;
        ReadOnlySpan<byte> validator = default;
        if (parts.HasFlag(LoadParts.Times))
        {
            refreshAt = TakeNumber(ref rest);
            expiresAt = TakeNumber(ref rest);
            validator = rest.Slice(sizeof(ushort), BinaryPrimitives.ReadUInt16LittleEndian(rest));
            rest = rest[(sizeof(ushort) + validator.Length)..];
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
            IsPurged = parts.HasFlag(LoadParts.Purged),
            OriginStamp = (ulong)originStamp,
            ETagVersion = (ulong)eTagVersion,
            StaleWhileRevalidate = staleWhileRevalidate,
            RefreshAt = refreshAt,
            ExpiresAt = expiresAt,
            Validator = validator,
            ContentType = contentType,
            Tags = tags,
        };
    }

    /// <summary>Returns a copy of this prefix with the times and the origin stamp of a new entry.</summary>
    public EntryPrefix With(ReloadTimes reload) => this with
    {
        RefreshAt = reload.RefreshAt,
        ExpiresAt = reload.ExpiresAt,
        StaleWhileRevalidate = reload.StaleWhileRevalidate,
        OriginStamp = reload.OriginStamp,
    };

    /// <summary>Returns for how many milliseconds after its expiration the value may replace a failed load.</summary>
    /// <param name="removeAt">The time at which the store removes the entry.</param>
    public long GetStaleIfError(long removeAt)
    {
        if (RefreshAt == 0) return 0;
        long unserved = Validator.IsEmpty ? 0 : ExpirationPolicy.GetRevalidationPeriod(Type);
        if (IsPurged) unserved = ExpirationPolicy.TombstoneLifetime;
        return Math.Max(0, removeAt - ExpiresAt - StaleWhileRevalidate - unserved);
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
        stored[0] = (byte)((int)Type << TypeShift);
        if (IsNegative) stored[0] |= NegativeBit;
        if (HasLoadSection) stored[0] |= LoadSectionBit;
        if (!Tags.IsEmpty) stored[0] |= TagsBit;
        if (IsProvisional) stored[0] |= ProvisionalBit;
        if (!ContentType.IsEmpty) stored[0] |= ContentTypeBit;
        Span<byte> rest = stored[1..];
        if (HasLoadSection)
        {
            WriteLoadSection(rest);
            rest = rest[LoadSectionLength..];
        }

        if (!ContentType.IsEmpty) ContentType.CopyTo(rest);
        if (!Tags.IsEmpty) Tags.CopyTo(rest[ContentType.Length..]);
    }

    private static long TakeNumber(scoped ref ReadOnlySpan<byte> rest)
    {
        long number = BinaryPrimitives.ReadInt64LittleEndian(rest);
        rest = rest[sizeof(long)..];
        return number;
    }

    private static void PutNumber(scoped ref Span<byte> rest, long number)
    {
        BinaryPrimitives.WriteInt64LittleEndian(rest, number);
        rest = rest[sizeof(long)..];
    }

    private void WriteLoadSection(scoped Span<byte> section)
    {
        section[0] = (byte)((OriginStamp == 0 ? LoadParts.None : LoadParts.OriginStamp)
            | (ETagVersion == 0 ? LoadParts.None : LoadParts.ETagVersion)
            | (StaleWhileRevalidate == 0 ? LoadParts.None : LoadParts.StaleWhileRevalidate)
            | (RefreshAt == 0 ? LoadParts.None : LoadParts.Times)
            | (IsPurged ? LoadParts.Purged : LoadParts.None));
        Span<byte> rest = section[1..];
        if (OriginStamp != 0) PutNumber(ref rest, (long)OriginStamp);
        if (ETagVersion != 0) PutNumber(ref rest, (long)ETagVersion);
        if (StaleWhileRevalidate != 0) PutNumber(ref rest, StaleWhileRevalidate);
        if (RefreshAt == 0) return;

        PutNumber(ref rest, RefreshAt);
        PutNumber(ref rest, ExpiresAt);
        BinaryPrimitives.WriteUInt16LittleEndian(rest, (ushort)Validator.Length);
        Validator.CopyTo(rest[sizeof(ushort)..]);
    }
}
