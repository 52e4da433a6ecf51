using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: token u64 | has entry u8 | has previous load failed u8.</summary>
internal sealed class LoadLeaseGrantCodec : DetailCodec<LoadLeaseGrant>
{
    public override LoadLeaseGrant? Read(ref MessageReader message) =>
        new(message.ReadUInt64(), HasEntry: message.ReadBoolean(), HasPreviousLoadFailed: message.ReadBoolean());

    protected override void Write(LoadLeaseGrant detail, ref MessageWriter message)
    {
        message.Write(detail.Token);
        message.Write(detail.HasEntry);
        message.Write(detail.HasPreviousLoadFailed);
    }
}
