using Pinyon.FrontEnds;
using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: subscription kind u8.</summary>
internal sealed class ChannelScopeCodec : DetailCodec<ChannelScope>
{
    public override ChannelScope? Read(ref MessageReader message)
    {
        var kind = (SubscriptionKind)message.ReadByte();
        return Enum.IsDefined(kind) ? new ChannelScope(kind) : null;
    }

    protected override void Write(ChannelScope detail, ref MessageWriter message) => message.Write((byte)detail.Kind);
}
