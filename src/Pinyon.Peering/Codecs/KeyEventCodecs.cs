using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: slot source u8.</summary>
internal sealed class KeyWatchCodec : DetailCodec<KeyWatch>
{
    public override KeyWatch? Read(ref MessageReader message) =>
        (SlotSource)message.ReadByte() is <= SlotSource.GroupName and var source ? new(source) : null;

    protected override void Write(KeyWatch detail, ref MessageWriter message) =>
        message.Write((byte)detail.SlotSource);
}

/// <summary>Wire format: lease number u64.</summary>
internal sealed class WatchLeaseGrantCodec : DetailCodec<WatchLeaseGrant>
{
    public override WatchLeaseGrant? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(WatchLeaseGrant detail, ref MessageWriter message) => message.Write(detail.Number);
}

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
