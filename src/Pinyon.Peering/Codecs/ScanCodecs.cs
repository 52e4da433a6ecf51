using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: cursor u64 | count u32 | mode u8 | data type u8 | pattern length u16 | pattern | ownership hash u64
/// | slots.
/// </summary>
internal sealed class ScanCodec : DetailCodec<PeerScan>
{
    private const byte AnyType = byte.MaxValue;

    private enum Mode : byte
    {
        Keys,
        Count,
        Entries,
    }

    public override PeerScan? Read(ref MessageReader message)
    {
        ulong cursor = message.ReadUInt64();
        int count = message.ReadClampedInt32();
        var mode = (Mode)message.ReadByte();
        byte type = message.ReadByte();
        ReadOnlyMemory<byte> pattern = message.ReadBytes(message.ReadUInt16());
        if (count == 0 || pattern.Length > KeyPattern.MaxLength || !Enum.IsDefined(mode)) return null;
        if (type != AnyType && !Enum.IsDefined((EntryType)type)) return null;

        return new PeerScan(cursor, count, pattern, CountOnly: mode is Mode.Count)
        {
            ReturnsEntries = mode is Mode.Entries,
            Type = type == AnyType ? null : (EntryType)type,
            OwnershipHash = message.ReadUInt64(),
            Slots = message.ReadSlots(),
        };
    }

    protected override void Write(PeerScan detail, ref MessageWriter message)
    {
        Mode mode = detail switch
        {
            { CountOnly: true } => Mode.Count,
            { ReturnsEntries: true } => Mode.Entries,
            _ => Mode.Keys,
        };
        message.Write(detail.Cursor);
        message.Write((uint)detail.Count);
        message.Write((byte)mode);
        message.Write((byte?)detail.Type ?? AnyType);
        message.Write((ushort)detail.Pattern.Length);
        message.Write(detail.Pattern.Span);
        message.Write(detail.OwnershipHash);
        message.Write(detail.Slots);
    }
}

/// <summary>
/// Wire format: next cursor u64 | count i64 | is from fallback u8 | number of keys u32 | for each key: length u16 | key
/// | number of entries u32 | entries (see <see cref="ScanEntryCodec"/>) | ownership hash u64 | has skipped slots u8
/// | those slots, if any.
/// </summary>
internal sealed class ScanPageCodec : DetailCodec<PeerScanPage>
{
    public override PeerScanPage? Read(ref MessageReader message)
    {
        ulong nextCursor = message.ReadUInt64();
        long count = message.ReadInt64();
        bool isFromFallback = message.ReadBoolean();
        // Reject a negative or huge number of matching keys. Callers add up these numbers from many pages, and the sum
        // must not overflow.
        if (count is < 0 or > int.MaxValue) return null;

        ProtocolError error = message.ReadCount(RequestCodec.MaxItems, sizeof(ushort) + 1, out int length);
        if (error is not ProtocolError.None) return null;

        var keys = length == 0 ? [] : new ReadOnlyMemory<byte>[length];
        for (int i = 0; i < keys.Length; i++)
        {
            keys[i] = message.ReadBytes(message.ReadUInt16());
        }

        error = message.ReadCount(RequestCodec.MaxItems, ScanEntryCodec.MinSize, out length);
        var entries = length == 0 ? [] : new PeerScanEntry[length];
        for (int i = 0; i < entries.Length && error is ProtocolError.None; i++)
        {
            error = ScanEntryCodec.Read(ref message, out entries[i]);
        }

        if (error is not ProtocolError.None) return null;
        return new PeerScanPage(nextCursor, count, keys)
        {
            Entries = entries,
            IsFromFallback = isFromFallback,
            OwnershipHash = message.ReadUInt64(),
            SkippedSlots = message.ReadBoolean() ? message.ReadSlots() : SlotSet.Empty,
        };
    }

    protected override void Write(PeerScanPage detail, ref MessageWriter message)
    {
        message.Write(detail.NextCursor);
        message.Write(detail.Count);
        message.Write(detail.IsFromFallback);
        message.Write((uint)detail.Keys.Count);
        foreach (ReadOnlyMemory<byte> key in detail.Keys)
        {
            message.Write((ushort)key.Length);
            message.Write(key.Span);
        }

        message.Write((uint)detail.Entries.Count);
        foreach (PeerScanEntry entry in detail.Entries) ScanEntryCodec.Write(entry, ref message);
        message.Write(detail.OwnershipHash);
        message.Write(!detail.SkippedSlots.IsEmpty);
        if (!detail.SkippedSlots.IsEmpty) message.Write(detail.SkippedSlots);
    }
}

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
