using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: kind u8 | amount i64.</summary>
internal sealed class UpdateCodec : DetailCodec<PeerUpdate>
{
    public override PeerUpdate? Read(ref MessageReader message)
    {
        var update = new PeerUpdate((PeerUpdateKind)message.ReadByte(), message.ReadInt64());
        return Enum.IsDefined(update.Kind) ? update : null;
    }

    protected override void Write(PeerUpdate detail, ref MessageWriter message)
    {
        message.Write((byte)detail.Kind);
        message.Write(detail.Amount);
    }
}
