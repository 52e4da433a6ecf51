using System.Diagnostics.CodeAnalysis;
using System.Text;

namespace Pinyon.Membership.Gossip.Messages;

/// <summary>Encodes and decodes the wire format of a <see cref="GossipMessage"/>.</summary>
[SuppressMessage("ApiDesign", "RS0030", Justification = "A message has at most 64 KB.")]
internal static class GossipCodec
{
    // A message is a header block followed by rumor blocks until the message ends. Field sizes are in parentheses:
    //
    //   header   length (2) | min version (1) | max version (1) | type (1) | sender name
    //            | sender address | run ID (8) | table checksum (8) | sequence (4) | subject | cluster ID (8)
    //            | join facts (1) | seed count (1) | hash (4) of each seed
    //   rumor    length (2) | state (1) | incarnation (8) | run ID (8) | protocol version (2) | weight (1) | name
    //            | address | accuser | zone
    //
    // Numbers are little-endian. Fields without a size are strings: a 2-byte length in bytes, followed by UTF-8. A
    // block's length does not include the length field itself. Readers skip unknown bytes at the end of a block, so
    // newer versions can append fields.

    /// <summary>
    /// The maximum size of a received gossip message, in bytes. It is about twice the size of the largest message that
    /// this node sends.
    /// </summary>
    public const int MaxLength = 64 << 10;

    /// <summary>The gossip protocol version that this node writes, and the only version that it can read.</summary>
    private const byte Version = 1;

    /// <summary>The maximum length of a member's zone name, in characters.</summary>
    private const int MaxZoneLength = 255;

    public static byte[] Write(GossipMessage message)
    {
        var stream = new MemoryStream(256);
        var writer = new BinaryWriter(stream);
        WriteBlock(writer, message, static (writer, header) =>
        {
            writer.Write(Version);
            writer.Write(Version);
            writer.Write((byte)header.Kind);
            WriteString(writer, header.From.Name);
            WriteString(writer, header.From.Address.ToString());
            writer.Write(header.From.RunId);
            writer.Write(header.TableChecksum);
            writer.Write(header.Sequence);
            WriteString(writer, header.Subject);
            writer.Write(header.ClusterId);
            writer.Write((byte)header.Facts);
            writer.Write((byte)header.SeedHashes.Count);
            foreach (uint hash in header.SeedHashes) writer.Write(hash);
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
    /// <param name="message">The decoded message, or null if it cannot be decoded.</param>
    /// <returns>The reason why the message was rejected, or <see cref="GossipError.None"/>.</returns>
    public static GossipError Read(ReadOnlySpan<byte> bytes, out GossipMessage? message)
    {
        message = null;
        if (bytes.Length > MaxLength) return GossipError.Malformed;
        var reader = new GossipReader(bytes);
        GossipReader header = reader.ReadBlock();
        byte minVersion = header.ReadByte();
        byte maxVersion = header.ReadByte();
        if (header.IsMalformed) return GossipError.Malformed;
        if (minVersion > Version || maxVersion < Version) return GossipError.UnsupportedVersion;

        var kind = (GossipMessageType)header.ReadByte();
        string name = header.ReadString();
        HostPort address = header.ReadAddress();
        ulong runId = header.ReadUInt64();
        var decoded = new GossipMessage(kind)
        {
            From = new GossipPeer(address, name, runId),
            TableChecksum = header.ReadUInt64(),
            Sequence = header.ReadUInt32(),
            Subject = header.ReadString(),
            ClusterId = header.ReadUInt64(),
            Facts = (JoinFacts)header.ReadByte(),
            SeedHashes = ReadHashes(ref header),
        };
        if (header.IsMalformed || !Member.IsValidName(name)) return GossipError.Malformed;

        List<Rumor> rumors = [];
        while (!reader.IsAtEnd)
        {
            if (ReadRumor(reader.ReadBlock()) is not { } rumor) return GossipError.Malformed;
            rumors.Add(rumor);
        }

        message = decoded with { Rumors = rumors };
        return GossipError.None;
    }

    /// <summary>
    /// Checks the length of a member's zone, so that a few members cannot fill a message or every node's memory.
    /// </summary>
    /// <returns>A description of the exceeded limit, or null if the member is valid.</returns>
    public static string? Validate(Member member) =>
        member.Zone.Length > MaxZoneLength ? $"its zone has more than {MaxZoneLength} characters" : null;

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

    private static void WriteString(BinaryWriter writer, string text)
    {
        writer.Write(checked((ushort)Encoding.UTF8.GetByteCount(text)));
        writer.Write(Encoding.UTF8.GetBytes(text));
    }

    private static void WriteRumor(BinaryWriter writer, Rumor rumor)
    {
        Member member = rumor.Member;
        writer.Write((byte)member.State);
        writer.Write(rumor.Incarnation);
        writer.Write(member.RunId);
        writer.Write((ushort)member.ProtocolVersion);
        writer.Write((byte)member.Weight);
        WriteString(writer, member.Name);
        WriteString(writer, member.Address.ToString());
        WriteString(writer, rumor.Accuser);
        WriteString(writer, member.Zone);
    }

    private static uint[] ReadHashes(ref GossipReader reader)
    {
        int count = reader.ReadByte();
        uint[] hashes = count == 0 ? [] : new uint[count];
        for (int i = 0; i < count; i++) hashes[i] = reader.ReadUInt32();
        return hashes;
    }

    private static Rumor? ReadRumor(GossipReader reader)
    {
        var state = (MemberState)reader.ReadByte();
        ulong incarnation = reader.ReadUInt64();
        ulong runId = reader.ReadUInt64();
        ushort protocol = reader.ReadUInt16();
        byte weight = reader.ReadByte();
        string name = reader.ReadString();
        HostPort address = reader.ReadAddress();
        string accuser = reader.ReadString();
        string zone = reader.ReadString();
        if (reader.IsMalformed || !Member.IsValidName(name)) return null;
        if (state > MemberState.Left || weight is 0 or > Member.MaxWeight) return null;
        if (accuser.Length > Member.MaxNameLength) return null;
        var member = new Member(name, address.ToString(), weight)
        {
            State = state,
            RunId = runId,
            ProtocolVersion = protocol,
            Zone = zone,
        };
        return Validate(member) is null ? new Rumor(member, incarnation, accuser) : null;
    }
}

/// <summary>The reason why a received gossip message was rejected in whole or in part.</summary>
internal enum GossipError
{
    /// <summary>The message is valid.</summary>
    None,

    /// <summary>The bytes are not a well-formed gossip message.</summary>
    Malformed,

    /// <summary>The sender supports no gossip protocol version that this node supports.</summary>
    UnsupportedVersion,

    /// <summary>
    /// The message contains rumors whose incarnation numbers are more than a day ahead of this node's clock. Those
    /// rumors are ignored, and the rest of the message is processed.
    /// </summary>
    IncarnationTooHigh,
}
