using System.Collections.Immutable;
using System.Text;

namespace Pinyon.Membership.Gossip.Messages;

/// <summary>The bytes of a <see cref="GossipMessage"/>.</summary>
internal static class GossipCodec
{
    //   head     length, 2 | oldest | newest | cluster | kind | name | address | instance, 8 | fingerprint, 8
    //            | sequence, 4 | subject | of newer versions …
    //   rumors   length, 2 | state | incarnation, 8 | instance, 8 | protocol, 2 | weight | name | address | accuser
    //            | zone | count | (door | address) … | of newer versions …
    //            the next one, until the message ends
    //
    // Numbers are little endian, and one byte long if nothing else stands beside them. A text is its length in bytes,
    // 2 bytes long, and UTF-8. A length counts what follows it. A reader skips what it does not know at the end of a
    // block.

    /// <summary>The longest message that is read. Those that are sent have little more than half of it.</summary>
    public const int MaxLength = 64 << 10;

    /// <summary>The version that this node writes, and the only one that it reads so far.</summary>
    private const byte Version = 1;

    /// <summary>The longest name of a zone.</summary>
    private const int MaxZone = 255;
    private const int MaxDoors = 16;

    /// <summary>The longest names and addresses of all doors of a member together.</summary>
    private const int MaxDoorText = 1_000;

    public static byte[] Write(GossipMessage message, string cluster)
    {
        var stream = new MemoryStream(256);
        var writer = new BinaryWriter(stream);
        WriteBlock(writer, (message, cluster), static (writer, head) =>
        {
            writer.Write(Version);
            writer.Write(Version);
            WriteText(writer, head.cluster);
            writer.Write((byte)head.message.Kind);
            WriteText(writer, head.message.From.Name);
            WriteText(writer, head.message.From.Address.ToString());
            writer.Write(head.message.From.Instance);
            writer.Write(head.message.Fingerprint);
            writer.Write(head.message.Sequence);
            WriteText(writer, head.message.Subject);
        });
        foreach (Rumor rumor in message.Rumors) writer.Write(rumor.Bytes);
        return stream.ToArray();
    }

    /// <summary>The block of a rumor.</summary>
    public static byte[] Write(Rumor rumor)
    {
        var stream = new MemoryStream(80);
        WriteBlock(new BinaryWriter(stream), rumor, WriteRumor);
        return stream.ToArray();
    }

    /// <summary>Reads a message. Whatever the bytes are, it throws nothing and takes memory in proportion.</summary>
    /// <param name="bytes">What came.</param>
    /// <param name="cluster">The cluster of this node.</param>
    /// <param name="message">The message; of one from another cluster no rumors; null if it cannot be read.</param>
    public static GossipFault Read(ReadOnlySpan<byte> bytes, string cluster, out GossipMessage? message)
    {
        message = null;
        if (bytes.Length > MaxLength) return GossipFault.Damaged;
        var reader = new GossipReader(bytes);
        GossipReader head = reader.TakeBlock();
        (byte oldest, byte newest) = (head.TakeByte(), head.TakeByte());
        if (head.IsDamaged) return GossipFault.Damaged;
        if (oldest > Version || newest < Version) return GossipFault.OtherVersion;

        string sendersCluster = head.TakeText();
        var kind = (GossipKind)head.TakeByte();
        (string name, HostPort address, ulong instance) = (head.TakeText(), head.TakeAddress(), head.TakeUInt64());
        var read = new GossipMessage(kind)
        {
            From = new GossipPeer(address, name, instance),
            Fingerprint = head.TakeUInt64(),
            Sequence = head.TakeUInt32(),
            Subject = head.TakeText(),
        };
        if (head.IsDamaged || !Member.IsName(name)) return GossipFault.Damaged;
        if (sendersCluster != cluster)
        {
            message = read;
            return GossipFault.OtherCluster;
        }

        List<Rumor> rumors = [];
        while (!reader.IsAtEnd)
        {
            if (ReadRumor(reader.TakeBlock()) is not { } rumor) return GossipFault.Damaged;
            rumors.Add(rumor);
        }

        message = read with { Rumors = rumors };
        return GossipFault.None;
    }

    /// <summary>Why no member reads what is said of this one; null = all do. So a few cannot fill a message, or the
    /// memory of all.</summary>
    public static string? FaultOf(Member member) =>
        member.Zone.Length > MaxZone ? $"its zone has more than {MaxZone} characters"
        : member.Doors.Count > MaxDoors ? $"it has more than {MaxDoors} doors"
        : member.Doors.Sum(door => door.Key.Length + door.Value.Host.Length) > MaxDoorText
            ? $"the names and addresses of its doors have more than {MaxDoorText} characters"
        : null;

    private static void WriteBlock<T>(BinaryWriter writer, T content, Action<BinaryWriter, T> write)
    {
        long start = writer.BaseStream.Position;
        writer.Write((ushort)0);
        write(writer, content);
        long end = writer.BaseStream.Position;
        writer.BaseStream.Position = start;
        writer.Write(checked((ushort)(end - start - sizeof(ushort))));
        writer.BaseStream.Position = end;
    }

    private static void WriteText(BinaryWriter writer, string text)
    {
        writer.Write(checked((ushort)Encoding.UTF8.GetByteCount(text)));
        writer.Write(Encoding.UTF8.GetBytes(text));
    }

    private static void WriteRumor(BinaryWriter writer, Rumor rumor)
    {
        Member member = rumor.Member;
        writer.Write((byte)member.State);
        writer.Write(rumor.Incarnation);
        writer.Write(member.Instance);
        writer.Write((ushort)member.Protocol);
        writer.Write((byte)member.Weight);
        WriteText(writer, member.Name);
        WriteText(writer, member.Address.ToString());
        WriteText(writer, rumor.Accuser);
        WriteText(writer, member.Zone);
        writer.Write((byte)member.Doors.Count);
        foreach ((string door, HostPort address) in member.Doors)
        {
            WriteText(writer, door);
            WriteText(writer, address.ToString());
        }
    }

    private static Rumor? ReadRumor(GossipReader reader)
    {
        (var state, ulong incarnation, ulong instance) =
            ((MemberState)reader.TakeByte(), reader.TakeUInt64(), reader.TakeUInt64());
        (ushort protocol, byte weight) = (reader.TakeUInt16(), reader.TakeByte());
        (string name, HostPort address) = (reader.TakeText(), reader.TakeAddress());
        (string accuser, string zone) = (reader.TakeText(), reader.TakeText());
        var doors = ImmutableSortedDictionary<string, HostPort>.Empty;
        for (int i = reader.TakeByte(); i > 0 && !reader.IsDamaged; i--)
        {
            doors = doors.SetItem(reader.TakeText(), reader.TakeAddress());
        }

        if (reader.IsDamaged || !Member.IsName(name) || state > MemberState.Left || weight > Member.MaxWeight
            || accuser.Length > Member.MaxNameLength) return null;
        var member = new Member(name, address.ToString(), weight)
        {
            State = state,
            Instance = instance,
            Protocol = protocol,
            Zone = zone,
            Doors = doors,
        };
        return FaultOf(member) is null ? new Rumor(member, incarnation, accuser) : null;
    }
}
