using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: token u64 | has failed u8 | releases all waiters u8.</summary>
internal sealed class LoadLeaseReleaseCodec : DetailCodec<LoadLeaseRelease>
{
    public override LoadLeaseRelease? Read(ref MessageReader message) =>
        new(message.ReadUInt64(), HasFailed: message.ReadBoolean(), ReleasesAllWaiters: message.ReadBoolean());

    protected override void Write(LoadLeaseRelease detail, ref MessageWriter message)
    {
        message.Write(detail.Token);
        message.Write(detail.HasFailed);
        message.Write(detail.ReleasesAllWaiters);
    }
}
