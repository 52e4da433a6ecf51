using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: lease number u64.</summary>
internal sealed class WatchLeaseGrantCodec : DetailCodec<WatchLeaseGrant>
{
    public override WatchLeaseGrant? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(WatchLeaseGrant detail, ref MessageWriter message) => message.Write(detail.Number);
}
