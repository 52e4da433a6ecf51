using System.Buffers.Binary;

namespace Pinyon.Values;

/// <summary>
/// The value of an entry of the type <see cref="EntryType.File"/>, which stands for a value that is too large for one
/// entry. The bytes are in slices, which are entries of another group.
/// </summary>
/// <param name="Length">The length of the file in bytes.</param>
/// <param name="Version">A hash of everything by which the origin identifies this version of the file.</param>
internal sealed record FileDescription(long Length, UInt128 Version)
{
    public const int MinProtocolVersion = 5;

    /// <summary>The error for a read that needs the whole value at once.</summary>
    public const string NotAValueMessage = "The key holds a large file, which is cached in slices. Read it from a "
        + "server of release 0.4.0 or later, with a plain GET of the REST API or with gRPC's Download.";

    // The layout, with sizes in bytes:
    //
    //   format (8)   length (8)   version (16)   generation (8)   source (8)   slice length (4)   head
    private const int LengthOffset = 8;
    private const int VersionOffset = 16;
    private const int GenerationOffset = 32;
    private const int SourceOffset = 40;
    private const int SliceLengthOffset = 48;
    private const int HeadOffset = 52;

    /// <summary>
    /// A random number in the names of the slices. A key that is removed or purged gets new slices, because an origin
    /// can repeat its ETag for other content.
    /// </summary>
    public ulong Generation { get; init; }

    /// <summary>A hash of the origin and the key for which this holds, or zero if it holds only for one node.</summary>
    public ulong Source { get; init; }

    /// <summary>The length of every slice but the last.</summary>
    public int SliceLength { get; init; }

    /// <summary>A copy of the file's first bytes, which a client gets while the first slice is being loaded.</summary>
    public ReadOnlyMemory<byte> Head { get; init; }

    private static ReadOnlySpan<byte> Format => "file 1\r\n"u8;

    /// <summary>Returns the description in an entry's value, or null if the value has another format.</summary>
    public static FileDescription? Decode(ReadOnlyMemory<byte> value)
    {
        ReadOnlySpan<byte> bytes = value.Span;
        if (bytes.Length < HeadOffset || !bytes.StartsWith(Format)) return null;

        var file = new FileDescription(
            BinaryPrimitives.ReadInt64LittleEndian(bytes[LengthOffset..]),
            BinaryPrimitives.ReadUInt128LittleEndian(bytes[VersionOffset..]))
        {
            Generation = BinaryPrimitives.ReadUInt64LittleEndian(bytes[GenerationOffset..]),
            Source = BinaryPrimitives.ReadUInt64LittleEndian(bytes[SourceOffset..]),
            SliceLength = BinaryPrimitives.ReadInt32LittleEndian(bytes[SliceLengthOffset..]),
            Head = value[HeadOffset..],
        };
        return file.SliceLength > 0 && file.Length >= file.Head.Length ? file : null;
    }

    public byte[] Encode()
    {
        var bytes = new byte[HeadOffset + Head.Length];
        Format.CopyTo(bytes);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(LengthOffset), Length);
        BinaryPrimitives.WriteUInt128LittleEndian(bytes.AsSpan(VersionOffset), Version);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(GenerationOffset), Generation);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(SourceOffset), Source);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(SliceLengthOffset), SliceLength);
        Head.Span.CopyTo(bytes.AsSpan(HeadOffset));
        return bytes;
    }
}
