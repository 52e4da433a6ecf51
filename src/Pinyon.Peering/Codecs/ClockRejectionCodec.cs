using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: clock u64.</summary>
internal sealed class ClockRejectionCodec : DetailCodec<ClockRejection>
{
    public override ClockRejection? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(ClockRejection detail, ref MessageWriter message) => message.Write(detail.Clock);
}
