using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: version u64 | access frequency u8 | remaining idle ms i64.</summary>
internal sealed class ReadReportCodec : DetailCodec<ReadReport>
{
    public override ReadReport? Read(ref MessageReader message)
    {
        var report = new ReadReport(message.ReadUInt64(), (AccessFrequency)message.ReadByte(), message.ReadInt64());
        return report is { Version: > 0, IdleRemaining: >= 0 } && Enum.IsDefined(report.Frequency) ? report : null;
    }

    protected override void Write(ReadReport detail, ref MessageWriter message)
    {
        message.Write(detail.Version);
        message.Write((byte)detail.Frequency);
        message.Write(detail.IdleRemaining);
    }
}
