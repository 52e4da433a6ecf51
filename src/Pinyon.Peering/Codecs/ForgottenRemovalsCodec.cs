using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: bitmap of slots | version u64.</summary>
internal sealed class ForgottenRemovalsCodec : DetailCodec<ForgottenRemovals>
{
    public override ForgottenRemovals? Read(ref MessageReader message) =>
        new(message.ReadSlots(), message.ReadUInt64());

    protected override void Write(ForgottenRemovals detail, ref MessageWriter message)
    {
        message.Write(detail.Slots);
        message.Write(detail.Version);
    }
}
