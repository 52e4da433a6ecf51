namespace Pinyon.Cli.Dumps;

/// <summary>The constants of the dump file format.</summary>
/// <remarks>
/// <code>
/// file    = "PINYDUMP" version:u8 header entry* end       header, entry and end are records
/// record  = kind:u8 metadataLength:u32 valueLength:u32 metadata value checksum:u32
/// header  : createdAt:varint groupCount:varint groupName:string*
/// entry   : groupIndex:varint keyLength:u16 key expiresAt:varint idleMs:varint flags:varint
///           contentType:string tagCount:u8 tag:string* type:string
/// </code>
/// Integers are little-endian, a varint has seven bits per byte, and a string is a varint length followed by UTF-8.
/// Times are Unix milliseconds. Zero or an empty string means that a field is absent. Only entries have a value.
/// An entry with a type is a Redis collection, whose value is an item sequence (docs/server/http-reference.md).
/// <para>
/// A checksum is the CRC-32 of all preceding bytes of the file, except for the earlier checksums. It therefore also
/// detects missing, repeated and reordered records. A file without the end record is truncated.
/// </para>
/// </remarks>
internal static class DumpFormat
{
    public const byte Version = 1;

    public const byte HeaderKind = 1;
    public const byte EntryKind = 2;
    public const byte EndKind = 3;

    /// <summary>The size of the kind and the two lengths that begin a record.</summary>
    public const int PrefixBytes = 9;

    public const int MaxMetadataBytes = 1 << 20;
    public const int MaxValueBytes = 512 << 20;

    public const int BufferBytes = 256 << 10;

    public static ReadOnlySpan<byte> Magic => "PINYDUMP"u8;
}
