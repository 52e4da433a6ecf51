using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: token u64.</summary>
internal sealed class LoadLeaseRenewalCodec : DetailCodec<LoadLeaseRenewal>
{
    public override LoadLeaseRenewal? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(LoadLeaseRenewal detail, ref MessageWriter message) => message.Write(detail.Token);
}
