using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: ID u64 | is prefix u8.</summary>
internal sealed class UpcomingRemovalCodec : DetailCodec<UpcomingRemoval>
{
    public override UpcomingRemoval Read(ref MessageReader message) => new(message.ReadUInt64(), message.ReadBoolean());

    protected override void Write(UpcomingRemoval detail, ref MessageWriter message)
    {
        message.Write(detail.Id);
        message.Write(detail.IsPrefix);
    }
}
