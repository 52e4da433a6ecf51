using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: kind u8. An unknown kind gets a plain report.</summary>
internal sealed class ReportRequestCodec : DetailCodec<ReportRequest>
{
    public override ReportRequest? Read(ref MessageReader message) => new((ReportKind)message.ReadByte());

    protected override void Write(ReportRequest detail, ref MessageWriter message) => message.Write((byte)detail.Kind);
}
