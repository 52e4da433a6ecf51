using Pinyon.FrontEnds;
using Pinyon.Messages;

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
