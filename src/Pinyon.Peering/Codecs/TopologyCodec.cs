using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: clock u64 | ring checksum u64 | is leaving u8 | count u16 | for each member, sorted by name: member,
/// zone | count u16 | for each owner of displaced slots: member, slots | outdated members.
/// </summary>
internal sealed class TopologyCodec : DetailCodec<Topology>
{
    public override Topology? Read(ref MessageReader message)
    {
        ulong clock = message.ReadUInt64();
        ulong ringChecksum = message.ReadUInt64();
        bool isLeaving = message.ReadBoolean();
        List<Member> members = [];
        for (int unread = message.ReadUInt16(); unread > 0; unread--)
        {
            if (SlotStatusCodec.ReadMember(ref message) is not { } member) return null;
            if (members is [.., var last] && string.CompareOrdinal(last.Name, member.Name) >= 0) return null;
            members.Add(member with { Zone = message.ReadName() });
        }

        List<(Member, SlotSet)> displaced = [];
        for (int unread = message.ReadUInt16(); unread > 0; unread--)
        {
            if (SlotStatusCodec.ReadMember(ref message) is not { } owner) return null;
            displaced.Add((owner, message.ReadSlots()));
        }

        MemberSet outdated = SlotStatusCodec.ReadNames(ref message);
        return message.IsMalformed || members.Count == 0
            ? null
            : new Topology(clock, ringChecksum, isLeaving, [.. members], [.. displaced]) { Outdated = outdated };
    }

    protected override void Write(Topology detail, ref MessageWriter message)
    {
        message.Write(detail.Clock);
        message.Write(detail.RingChecksum);
        message.Write(detail.IsLeaving);
        message.Write((ushort)detail.Members.Length);
        foreach (Member member in detail.Members)
        {
            SlotStatusCodec.WriteMember(member, ref message);
            message.Write(member.Zone);
        }

        message.Write((ushort)detail.DisplacedSlots.Length);
        foreach ((Member owner, SlotSet slots) in detail.DisplacedSlots)
        {
            SlotStatusCodec.WriteMember(owner, ref message);
            message.Write(slots);
        }

        SlotStatusCodec.WriteNames(detail.Outdated, ref message);
    }
}
