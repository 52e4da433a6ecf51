using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: count u32.</summary>
internal sealed class SubscriberCountCodec : DetailCodec<SubscriberCount>
{
    public override SubscriberCount? Read(ref MessageReader message) => new(message.ReadClampedInt32());

    protected override void Write(SubscriberCount detail, ref MessageWriter message) =>
        message.Write((uint)detail.Count);
}
