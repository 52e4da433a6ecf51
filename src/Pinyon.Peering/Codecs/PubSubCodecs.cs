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

/// <summary>Wire format: count u32.</summary>
internal sealed class SubscriberCountCodec : DetailCodec<SubscriberCount>
{
    public override SubscriberCount? Read(ref MessageReader message) => new(message.ReadClampedInt32());

    protected override void Write(SubscriberCount detail, ref MessageWriter message) =>
        message.Write((uint)detail.Count);
}

/// <summary>Wire format: length in bytes u32 | for each name: length u16 | name.</summary>
internal sealed class NameListCodec : DetailCodec<NameList>
{
    public override NameList? Read(ref MessageReader message) => new(message.ReadBytes(message.ReadClampedInt32()));

    protected override void Write(NameList detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Encoded.Length);
        message.Write(detail.Encoded.Span);
    }
}
