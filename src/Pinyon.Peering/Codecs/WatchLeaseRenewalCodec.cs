using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: the prefixes, as in <see cref="NameListCodec"/>.</summary>
internal sealed class WatchLeaseRenewalCodec : DetailCodec<WatchLeaseRenewal>
{
    public override WatchLeaseRenewal? Read(ref MessageReader message) =>
        new(new NameList(message.ReadBytes(message.ReadClampedInt32())));

    protected override void Write(WatchLeaseRenewal detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Prefixes.Encoded.Length);
        message.Write(detail.Prefixes.Encoded.Span);
    }
}
