using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: watermark u64 | relay mode u8 | further tags | clear ID u64 | is announced u8, and if so: members |
/// ID u64 | valid until u64. <see cref="HashListCodec"/> encodes the tags and the members.
/// </summary>
internal sealed class InvalidationRoundCodec : DetailCodec<InvalidationRound>
{
    public override InvalidationRound? Read(ref MessageReader message)
    {
        var round = new InvalidationRound(message.ReadUInt64(), (RelayMode)message.ReadByte());
        if (!Enum.IsDefined(round.Relay)) return null;
        if (HashListCodec.Read(ref message, InvalidationRound.MaxFurtherTags) is not { } tags) return null;
        round = round with { FurtherTags = tags, ClearId = message.ReadUInt64() };
        if (!message.ReadBoolean()) return round;

        if (HashListCodec.Read(ref message, RequestCodec.MaxItems) is not { } members) return null;
        return round with { Announcement = new(message.ReadUInt64(), message.ReadUInt64(), members) };
    }

    protected override void Write(InvalidationRound detail, ref MessageWriter message)
    {
        message.Write(detail.Watermark);
        message.Write((byte)detail.Relay);
        HashListCodec.Write(detail.FurtherTags, ref message);
        message.Write(detail.ClearId);
        message.Write(detail.Announcement is not null);
        if (detail.Announcement is not { } announcement) return;

        HashListCodec.Write(announcement.Members, ref message);
        message.Write(announcement.Id);
        message.Write(announcement.ValidUntil);
    }
}

/// <summary>Wire format: ID u64 | is prefix u8 | further tags (<see cref="HashListCodec"/>).</summary>
internal sealed class UpcomingRemovalCodec : DetailCodec<UpcomingRemoval>
{
    public override UpcomingRemoval? Read(ref MessageReader message)
    {
        var removal = new UpcomingRemoval(message.ReadUInt64(), message.ReadBoolean());
        ulong[]? tags = HashListCodec.Read(ref message, InvalidationRound.MaxFurtherTags);
        return tags is null ? null : removal with { FurtherTags = tags };
    }

    protected override void Write(UpcomingRemoval detail, ref MessageWriter message)
    {
        message.Write(detail.Id);
        message.Write(detail.IsPrefix);
        HashListCodec.Write(detail.FurtherTags, ref message);
    }
}

/// <summary>
/// Wire format: ID u64 | watermark u64 | further tags (<see cref="HashListCodec"/>) | number of further groups u32 |
/// each group's name.
/// </summary>
internal sealed class RemovalStepCodec : DetailCodec<RemovalStep>
{
    public override RemovalStep? Read(ref MessageReader message)
    {
        (ulong id, ulong watermark) = (message.ReadUInt64(), message.ReadUInt64());
        if (HashListCodec.Read(ref message, InvalidationRound.MaxFurtherTags) is not { } tags) return null;
        ProtocolError error = message.ReadCount(RemovalStep.MaxFurtherGroups, sizeof(ushort), out int count);
        if (error is not ProtocolError.None) return null;

        string[] groups = count == 0 ? [] : new string[count];
        for (int i = 0; i < count; i++) groups[i] = message.ReadName();
        return new RemovalStep(id, tags, groups) { Watermark = watermark };
    }

    protected override void Write(RemovalStep detail, ref MessageWriter message)
    {
        message.Write(detail.Id);
        message.Write(detail.Watermark);
        HashListCodec.Write(detail.FurtherTags, ref message);
        message.Write((uint)detail.FurtherGroups.Length);
        foreach (string group in detail.FurtherGroups) message.Write(group);
    }
}

/// <summary>Wire format: number of hashes u32 | each hash u64.</summary>
internal static class HashListCodec
{
    /// <summary>Returns the hashes, or null if the list is truncated or too long.</summary>
    public static ulong[]? Read(ref MessageReader message, int maxCount)
    {
        if (message.ReadCount(maxCount, sizeof(ulong), out int count) is not ProtocolError.None) return null;
        ulong[] hashes = count == 0 ? [] : new ulong[count];
        for (int i = 0; i < count; i++) hashes[i] = message.ReadUInt64();
        return hashes;
    }

    public static void Write(ulong[] hashes, ref MessageWriter message)
    {
        message.Write((uint)hashes.Length);
        foreach (ulong hash in hashes) message.Write(hash);
    }
}

/// <summary>Wire format: bitmap of slots | version u64 | bitmap of replaced slots | their time u64.</summary>
internal sealed class ForgottenRemovalsCodec : DetailCodec<ForgottenRemovals>
{
    public override ForgottenRemovals? Read(ref MessageReader message) => new(message.ReadSlots(), message.ReadUInt64())
    {
        Replaced = message.ReadSlots(),
        ReplacedAt = message.ReadUInt64(),
    };

    protected override void Write(ForgottenRemovals detail, ref MessageWriter message)
    {
        message.Write(detail.Slots);
        message.Write(detail.Version);
        message.Write(detail.Replaced);
        message.Write(detail.ReplacedAt);
    }
}

/// <summary>Wire format: bitmap of slots.</summary>
internal sealed class SlotInvalidationCodec : DetailCodec<SlotInvalidation>
{
    public override SlotInvalidation? Read(ref MessageReader message) => new(message.ReadSlots());

    protected override void Write(SlotInvalidation detail, ref MessageWriter message) => message.Write(detail.Slots);
}

/// <summary>Wire format: version u64.</summary>
internal sealed class ComputationStartCodec : DetailCodec<ComputationStart>
{
    public override ComputationStart? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(ComputationStart detail, ref MessageWriter message) => message.Write(detail.Version);
}

/// <summary>Wire format: no fields.</summary>
internal sealed class SoftPurgeCodec : DetailCodec<SoftPurge>
{
    public override SoftPurge? Read(ref MessageReader message) => SoftPurge.Instance;

    protected override void Write(SoftPurge detail, ref MessageWriter message)
    {
    }
}
