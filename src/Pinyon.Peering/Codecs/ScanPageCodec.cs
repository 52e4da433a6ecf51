using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Peering.Codecs;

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
