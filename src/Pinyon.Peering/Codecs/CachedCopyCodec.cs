using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: version u64 | flags u32.</summary>
internal sealed class CachedCopyCodec : DetailCodec<CachedCopy>
{
    public override CachedCopy? Read(ref MessageReader message) => new(message.ReadUInt64(), message.ReadUInt32());

    protected override void Write(CachedCopy detail, ref MessageWriter message)
    {
        message.Write(detail.Version);
        message.Write(detail.Flags);
    }
}
