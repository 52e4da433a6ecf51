using System.Collections.Immutable;
using System.Text;

namespace Pinyon.Membership.Gossip.Messages;

/// <summary>Encodes and decodes the wire format of a <see cref="GossipMessage"/>.</summary>
internal static class GossipCodec
{
    // A message is a header block followed by rumor blocks until the message ends. Field sizes are in parentheses:
    //
    //   header   length (2) | min version (1) | max version (1) | cluster name | type (1) | sender name
    //            | sender address | run ID (8) | table checksum (8) | sequence (4) | subject
    //   rumor    length (2) | state (1) | incarnation (8) | run ID (8) | protocol version (2) | weight (1) | name
    //            | address | accuser | zone | endpoint count (1) | name and address of each client endpoint
    //
    // Numbers are little-endian. Fields without a size are strings: a 2-byte length in bytes, followed by UTF-8. A
    // block's length does not include the length field itself. Readers skip unknown bytes at the end of a block, so
    // newer versions can append fields.

    /// <summary>
    /// The maximum size of a received gossip message, in bytes. Messages that this node sends are at most slightly more
    /// than half of this size.
    /// </summary>
    public const int MaxLength = 64 << 10;

    /// <summary>The gossip protocol version that this node writes, and the only version that it can read.</summary>
    private const byte Version = 1;

    /// <summary>The maximum length of a member's zone name, in characters.</summary>
    private const int MaxZone = 255;
    private const int MaxDoors = 16;

    /// <summary>
    /// The maximum combined length of the names and hosts of a member's client endpoints, in characters.
    /// </summary>
    private const int MaxDoorText = 1_000;

    public static byte[] Write(GossipMessage message, string cluster)
    {
        var stream = new MemoryStream(256);
        var writer = new BinaryWriter(stream);
        WriteBlock(writer, (Message: message, ClusterName: cluster), static (writer, head) =>
        {
            writer.Write(Version);
            writer.Write(Version);
            WriteText(writer, head.ClusterName);
            writer.Write((byte)head.Message.Kind);
            WriteText(writer, head.Message.From.Name);
            WriteText(writer, head.Message.From.Address.ToString());
            writer.Write(head.Message.From.Instance);
            writer.Write(head.Message.Fingerprint);
            writer.Write(head.Message.Sequence);
            WriteText(writer, head.Message.Subject);
        });
        foreach (Rumor rumor in message.Rumors) writer.Write(rumor.Bytes);
        return stream.ToArray();
    }

    /// <summary>Encodes one rumor as a length-prefixed block.</summary>
    public static byte[] Write(Rumor rumor)
    {
        var stream = new MemoryStream(80);
        WriteBlock(new BinaryWriter(stream), rumor, WriteRumor);
        return stream.ToArray();
    }

    /// <summary>
    /// Decodes a gossip message. Never throws on malformed input, and allocates memory only in proportion to the
    /// input's size.
    /// </summary>
    /// <param name="bytes">The received bytes.</param>
    /// <param name="cluster">This node's cluster name.</param>
    /// <param name="message">
    /// The decoded message, or null if it cannot be decoded. A message from another cluster is returned without its
    /// rumors.
    /// </param>
    /// <returns>The reason why the message was rejected, or <see cref="GossipFault.None"/>.</returns>
    public static GossipFault Read(ReadOnlySpan<byte> bytes, string cluster, out GossipMessage? message)
    {
        message = null;
        if (bytes.Length > MaxLength) return GossipFault.Damaged;
        var reader = new GossipReader(bytes);
        GossipReader head = reader.TakeBlock();
        byte oldest = head.TakeByte();
        byte newest = head.TakeByte();
        if (head.IsDamaged) return GossipFault.Damaged;
        if (oldest > Version || newest < Version) return GossipFault.OtherVersion;

        string sendersCluster = head.TakeText();
        var kind = (GossipKind)head.TakeByte();
        string name = head.TakeText();
        HostPort address = head.TakeAddress();
        ulong instance = head.TakeUInt64();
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

    /// <summary>
    /// Checks a member's zone and client endpoints against the size limits, which prevent a few members from filling a
    /// message or every node's memory.
    /// </summary>
    /// <returns>A description of the exceeded limit, or null if the member is valid.</returns>
    public static string? FaultOf(Member member)
    {
        if (member.Zone.Length > MaxZone) return $"its zone has more than {MaxZone} characters";
        if (member.Doors.Count > MaxDoors) return $"it has more than {MaxDoors} client endpoints";
        int endpointsLength = member.Doors.Sum(door => door.Key.Length + door.Value.Host.Length);
        return endpointsLength > MaxDoorText
            ? $"the names and addresses of its client endpoints have more than {MaxDoorText} characters"
            : null;
    }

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
        var state = (MemberState)reader.TakeByte();
        ulong incarnation = reader.TakeUInt64();
        ulong instance = reader.TakeUInt64();
        ushort protocol = reader.TakeUInt16();
        byte weight = reader.TakeByte();
        string name = reader.TakeText();
        HostPort address = reader.TakeAddress();
        string accuser = reader.TakeText();
        string zone = reader.TakeText();
        var doors = ImmutableSortedDictionary<string, HostPort>.Empty;
        for (int i = reader.TakeByte(); i > 0 && !reader.IsDamaged; i--)
        {
            doors = doors.SetItem(reader.TakeText(), reader.TakeAddress());
        }

        if (reader.IsDamaged || !Member.IsName(name)) return null;
        if (state > MemberState.Left || weight > Member.MaxWeight) return null;
        if (accuser.Length > Member.MaxNameLength) return null;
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
