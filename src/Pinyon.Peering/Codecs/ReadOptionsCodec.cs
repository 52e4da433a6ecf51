using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: start u32, whose highest bit means "from the end" | maximum length u32 | private u8.</summary>
internal sealed class ReadOptionsCodec : DetailCodec<PeerReadOptions>
{
    private const uint FromEndBit = 1u << 31;

    public override PeerReadOptions? Read(ref MessageReader message)
    {
        uint start = message.ReadUInt32();
        var index = new Index((int)(start & ~FromEndBit), fromEnd: (start & FromEndBit) != 0);
        return new PeerReadOptions(index, MaxLength: message.ReadClampedInt32()) { IsPrivate = message.ReadBoolean() };
    }

    protected override void Write(PeerReadOptions detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Start.Value | (detail.Start.IsFromEnd ? FromEndBit : 0));
        message.Write((uint)detail.MaxLength);
        message.Write(detail.IsPrivate);
    }
}
