using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: sender | sequence u64 | outage start u64 | the properties of <see cref="SlotStatus"/>, in the order of
/// their declaration | number of introduced members u8 | those members. A member is a name, an address, a weight u16
/// and a run ID u64. A set of slots is its count u16, followed by a bitmap if the set is large. Otherwise each
/// slot follows as its distance from the previous one: any number of bytes 255, and a lower byte, which add up.
/// Similar sets are sent as their symmetric difference. A set of members is its count u8 and their names. The
/// highest bit of the number of introduced members is <see cref="SlotStatusMessage.HasReceiverCrashed"/>.
/// </summary>
internal sealed class SlotStatusCodec : DetailCodec<SlotStatusMessage>
{
    private const int MaxListedSlots = SlotSet.ByteLength / 2;
    private const int CrashBit = 0x80;

    public override SlotStatusMessage? Read(ref MessageReader message)
    {
        Member? sender = ReadMember(ref message);
        ulong sequence = message.ReadUInt64();
        ulong outageStart = message.ReadUInt64();
        SlotStatus? status = ReadStatus(ref message);
        int countAndCrash = message.ReadByte();
        Member[]? introductions = ReadIntroductions(ref message, countAndCrash & ~CrashBit);
        if (sender is null || status is null || introductions is null) return null;
        return new SlotStatusMessage(status, sequence, sender, outageStart)
        {
            Introductions = introductions,
            HasReceiverCrashed = (countAndCrash & CrashBit) != 0,
        };
    }

    protected override void Write(SlotStatusMessage detail, ref MessageWriter message)
    {
        WriteMember(detail.Sender, ref message);
        message.Write(detail.Sequence);
        message.Write(detail.OutageStart);

        SlotStatus status = detail.Status;
        message.Write(status.RunId);
        message.Write(status.RingChecksum);
        message.Write(status.IsLeaving);
        WriteSlots(status.Wanted, ref message);
        WriteSlots(status.Owned ^ status.Wanted, ref message);
        WriteSlots(status.Draining, ref message);
        WriteSlots(status.Complete ^ status.Owned, ref message);
        WriteSlots(status.Yielded, ref message);
        WriteSlots(status.Partial, ref message);
        WriteNames(status.Unreachable, ref message);
        message.Write((byte)status.Capacity.ReplicaCount);
        message.Write((ushort)status.Capacity.MaxSlots);
        message.Write(status.Capacity.IsFull);
        message.Write(status.Round);
        message.Write((ushort)status.SideSize);
        WriteSlots(status.Superseded, ref message);
        WriteSlots(status.Covered, ref message);
        for (int count = 0; count <= GroupOptions.MaxReplicaCount; count++)
        {
            // Each set contains the previous one, so send only the difference.
            SlotSet previous = count == 0 ? SlotSet.Empty : status.Replicated[count - 1];
            WriteSlots(status.Replicated[count] - previous, ref message);
        }

        WriteSlots(status.Synced ^ status.Replicated.Any, ref message);
        message.Write(status.Transfer?.Id ?? 0);
        WriteSlots(status.Transfer?.Slots ?? SlotSet.Empty, ref message);
        message.Write(status.Generation);
        message.Write(status.AcknowledgedRunId);
        message.Write(status.AcknowledgedGeneration);
        message.Write(status.AcknowledgedRound);
        message.Write(status.AcknowledgedTransferId);

        message.Write((byte)(detail.Introductions.Length | (detail.HasReceiverCrashed ? CrashBit : 0)));
        foreach (Member member in detail.Introductions) WriteMember(member, ref message);
    }

    public static Member? ReadMember(ref MessageReader message)
    {
        string name = message.ReadName();
        string address = message.ReadText();
        int weight = message.ReadUInt16();
        ulong runId = message.ReadUInt64();
        bool isValid = Member.IsValidName(name) && HostPort.TryParse(address, out _)
            && weight is >= 1 and <= Member.MaxWeight;
        return isValid ? new Member(name, address, weight) { RunId = runId } : null;
    }

    public static void WriteMember(Member member, ref MessageWriter message)
    {
        message.Write(member.Name);
        message.Write(member.Address.ToString());
        message.Write((ushort)member.Weight);
        message.Write(member.RunId);
    }

    public static MemberSet ReadNames(ref MessageReader message)
    {
        List<string> names = [];
        for (int count = message.ReadByte(); count > 0 && !message.IsMalformed; count--) names.Add(message.ReadName());
        return names.Count == 0 ? MemberSet.Empty : new MemberSet(names);
    }

    public static void WriteNames(MemberSet members, ref MessageWriter message)
    {
        message.Write((byte)members.Names.Length);
        foreach (string name in members.Names) message.Write(name);
    }

    private static Member[]? ReadIntroductions(ref MessageReader message, int count)
    {
        if (count > SlotStatusMessage.MaxIntroductions) return null;
        Member[] members = count == 0 ? [] : new Member[count];
        for (int i = 0; i < count; i++)
        {
            if (ReadMember(ref message) is not { } member) return null;
            members[i] = member;
        }

        return members;
    }

    private static SlotStatus? ReadStatus(ref MessageReader message)
    {
        var status = new SlotStatus(message.ReadUInt64())
        {
            RingChecksum = message.ReadUInt64(),
            IsLeaving = message.ReadBoolean(),
            Wanted = ReadSlots(ref message),
            Owned = ReadSlots(ref message),
            Draining = ReadSlots(ref message),
            Complete = ReadSlots(ref message),
            Yielded = ReadSlots(ref message),
            Partial = ReadSlots(ref message),
            Unreachable = ReadNames(ref message),
            Capacity = new SlotCapacity(message.ReadByte(), message.ReadUInt16()) { IsFull = message.ReadBoolean() },
            Round = message.ReadInt64(),
            SideSize = message.ReadUInt16(),
            Superseded = ReadSlots(ref message),
            Covered = ReadSlots(ref message),
            Replicated = ReadReplicaSlots(ref message),
            Synced = ReadSlots(ref message),
            Transfer = ReadTransfer(ref message),
            Generation = message.ReadInt64(),
            AcknowledgedRunId = message.ReadUInt64(),
            AcknowledgedGeneration = message.ReadInt64(),
            AcknowledgedRound = message.ReadInt64(),
            AcknowledgedTransferId = message.ReadInt64(),
        };
        if (message.IsMalformed) return null;
        SlotSet owned = status.Owned ^ status.Wanted;
        return status with
        {
            Owned = owned,
            Complete = status.Complete ^ owned,
            Synced = status.Synced ^ status.Replicated.Any,
        };
    }

    private static ReplicaSlots ReadReplicaSlots(ref MessageReader message)
    {
        var added = new SlotSet[GroupOptions.MaxReplicaCount + 1];
        for (int count = 0; count < added.Length; count++) added[count] = ReadSlots(ref message);
        int maxCount = Math.Max(Array.FindLastIndex(added, static slots => !slots.IsEmpty), 0);
        return ReplicaSlots.Create(maxCount, count => added[count]);
    }

    private static SlotTransfer? ReadTransfer(ref MessageReader message)
    {
        long id = message.ReadInt64();
        SlotSet slots = ReadSlots(ref message);
        return id == 0 ? null : new SlotTransfer(id, slots);
    }

    private static SlotSet ReadSlots(ref MessageReader message)
    {
        int count = message.ReadUInt16();
        if (count == 0) return SlotSet.Empty;
        if (count > MaxListedSlots) return message.ReadSlots();

        var slots = new SlotSet.Builder(stackalloc byte[SlotSet.ByteLength]);
        for (int slot = 0; count > 0 && !message.IsMalformed;)
        {
            byte distance = message.ReadByte();
            slot = (slot + distance) % KeySlot.Count;
            if (distance == byte.MaxValue) continue;
            slots.Add(slot);
            count--;
        }

        return slots.ToSet();
    }

    private static void WriteSlots(SlotSet slots, ref MessageWriter message)
    {
        message.Write((ushort)slots.Count);
        if (slots.Count > MaxListedSlots)
        {
            message.Write(slots);
            return;
        }

        int previous = 0;
        foreach (int slot in slots)
        {
            for (; slot - previous >= byte.MaxValue; previous += byte.MaxValue) message.Write(byte.MaxValue);
            message.Write((byte)(slot - previous));
            previous = slot;
        }
    }
}
