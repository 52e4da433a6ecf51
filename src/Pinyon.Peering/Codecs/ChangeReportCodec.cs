using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: origin u64 | is whole group u8.</summary>
internal sealed class ChangeReportCodec : DetailCodec<ChangeReport>
{
    public override ChangeReport? Read(ref MessageReader message) =>
        new(Origin: message.ReadUInt64(), IsWholeGroup: message.ReadBoolean());

    protected override void Write(ChangeReport detail, ref MessageWriter message)
    {
        message.Write(detail.Origin);
        message.Write(detail.IsWholeGroup);
    }
}
