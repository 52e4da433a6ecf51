using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: watermark u64 | relay mode u8.</summary>
internal sealed class InvalidationRoundCodec : DetailCodec<InvalidationRound>
{
    public override InvalidationRound? Read(ref MessageReader message)
    {
        var round = new InvalidationRound(message.ReadUInt64(), (RelayMode)message.ReadByte());
        return Enum.IsDefined(round.Relay) ? round : null;
    }

    protected override void Write(InvalidationRound detail, ref MessageWriter message)
    {
        message.Write(detail.Watermark);
        message.Write((byte)detail.Relay);
    }
}
