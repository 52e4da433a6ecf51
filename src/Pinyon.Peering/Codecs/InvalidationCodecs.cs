using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: watermark u64 | relay mode u8 | is announced u8, and if so: number of members u32 | the hash of each
/// u64 | ID u64 | valid until u64.
/// </summary>
internal sealed class InvalidationRoundCodec : DetailCodec<InvalidationRound>
{
    public override InvalidationRound? Read(ref MessageReader message)
    {
        var round = new InvalidationRound(message.ReadUInt64(), (RelayMode)message.ReadByte());
        if (!Enum.IsDefined(round.Relay)) return null;
        if (!message.ReadBoolean()) return round;
        ProtocolError error = message.ReadCount(RequestCodec.MaxItems, sizeof(ulong), out int count);
        if (error is not ProtocolError.None) return null;

        var members = new ulong[count];
        for (int i = 0; i < count; i++) members[i] = message.ReadUInt64();
        return round with { Announcement = new(message.ReadUInt64(), message.ReadUInt64(), members) };
    }

    protected override void Write(InvalidationRound detail, ref MessageWriter message)
    {
        message.Write(detail.Watermark);
        message.Write((byte)detail.Relay);
        message.Write(detail.Announcement is not null);
        if (detail.Announcement is not { } announcement) return;

        message.Write((uint)announcement.Members.Length);
        foreach (ulong member in announcement.Members) message.Write(member);
        message.Write(announcement.Id);
        message.Write(announcement.ValidUntil);
    }
}

/// <summary>Wire format: ID u64 | is prefix u8.</summary>
internal sealed class UpcomingRemovalCodec : DetailCodec<UpcomingRemoval>
{
    public override UpcomingRemoval Read(ref MessageReader message) => new(message.ReadUInt64(), message.ReadBoolean());

    protected override void Write(UpcomingRemoval detail, ref MessageWriter message)
    {
        message.Write(detail.Id);
        message.Write(detail.IsPrefix);
    }
}

/// <summary>Wire format: bitmap of slots | version u64.</summary>
internal sealed class ForgottenRemovalsCodec : DetailCodec<ForgottenRemovals>
{
    public override ForgottenRemovals? Read(ref MessageReader message) =>
        new(message.ReadSlots(), message.ReadUInt64());

    protected override void Write(ForgottenRemovals detail, ref MessageWriter message)
    {
        message.Write(detail.Slots);
        message.Write(detail.Version);
    }
}
