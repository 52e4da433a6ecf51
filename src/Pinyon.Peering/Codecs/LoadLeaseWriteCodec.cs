using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: token u64 | is negative u8.</summary>
internal sealed class LoadLeaseWriteCodec : DetailCodec<LoadLeaseWrite>
{
    public override LoadLeaseWrite? Read(ref MessageReader message) =>
        new(message.ReadUInt64(), IsNegative: message.ReadBoolean());

    protected override void Write(LoadLeaseWrite detail, ref MessageWriter message)
    {
        message.Write(detail.Token);
        message.Write(detail.IsNegative);
    }
}
