using Pinyon.FrontEnds;
using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the entries in a page of a scan.</summary>
internal static class ScanEntryCodec
{
    // Wire format: key length u16 | key | value length u32 | value, only if it has at most 64 KB | version u64
    //              | flags u32 | time to live ms i64 | time to idle ms i64 | content type, or an empty string | tags
    //              | data type u8

    /// <summary>The encoded size in bytes of an entry with a one-byte key and no value, content type or tags.</summary>
    public const int MinSize = FixedSize + 1 + sizeof(ushort) + 1;

    private const int FixedSize = sizeof(ushort) + 2 * sizeof(uint) + 3 * sizeof(long) + sizeof(EntryType);

    public static void Write(in PeerScanEntry entry, ref MessageWriter message)
    {
        message.Write((ushort)entry.Key.Length);
        message.Write(entry.Key.Span);
        message.Write((uint)entry.Length);
        message.Write(entry.Value.Span);
        message.Write(entry.Version);
        message.Write(entry.Flags);
        message.Write(entry.TimeToLive);
        message.Write(entry.TimeToIdle);
        message.Write(entry.ContentType ?? "");
        TagsCodec.Write(entry.Tags, ref message);
        message.Write((byte)entry.Type);
    }

    /// <summary>Decodes and validates one entry. Returns <see cref="ProtocolError.None"/> on success.</summary>
    public static ProtocolError Read(ref MessageReader message, out PeerScanEntry entry)
    {
        ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
        int length = (int)message.ReadUInt32();

        // Do not reorder the arguments below. Each one reads the next field from the message.
        entry = new PeerScanEntry(
            key,
            Value: length <= PeerResult.MaxInlineValueLength ? message.ReadBytes(length) : default,
            length,
            Version: message.ReadUInt64(),
            Flags: message.ReadUInt32(),
            TimeToLive: message.ReadInt64(),
            TimeToIdle: message.ReadInt64(),
            ContentType: message.ReadContentType(),
            Tags: TagsCodec.Read(ref message, out ProtocolError error))
        {
            Type = (EntryType)message.ReadByte(),
        };
        if (key.IsEmpty) return ProtocolError.EmptyKey;
        if (error is ProtocolError.None && !Enum.IsDefined(entry.Type)) return ProtocolError.Unsupported;
        return (entry.TimeToLive | entry.TimeToIdle) < 0 ? ProtocolError.BadDuration : error;
    }
}
