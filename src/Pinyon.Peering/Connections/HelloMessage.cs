using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>The handshake message that each side sends first on a connection between members.</summary>
/// <param name="Peer">The sender's identity and supported protocol versions.</param>
/// <param name="RejectionReason">
/// The reason why the server rejects the connection, or empty if it accepts. Always empty from the client.
/// </param>
internal sealed record HelloMessage(PeerHello Peer, string RejectionReason = "")
{
    // Wire format:
    //
    //   0         12            14            16       18       26      34
    //   | preface | min version | max version | length | run ID | clock | name | rejection | zone | cluster name
    //   | recipient name | recipient run ID u64 | recipient address u64 | flags u64 | address count u64
    //   | listed addresses, u64 each | sender address | known address count u64 | known addresses
    //   | newer fields …
    //
    // Numbers are little-endian, and length counts the bytes after the length field. A string is its length in bytes
    // (u16) followed by UTF-8. A reader skips unknown fields and treats missing fields as zero or empty. Members with
    // no protocol version in common can therefore still read this message and report the mismatch.

    /// <summary>The name of a cluster for which none is configured.</summary>
    public const string DefaultClusterName = "pinyon";

    private const int FixedLength = 18;
    private const int MaxTextLength = 1024;
    private const ulong ListsOtherMembersFlag = 1;
    private const ulong AcceptsIntroductionFlag = 2;
    private const ulong ClientRoleFlag = 4;

    /// <summary>
    /// The magic bytes that start a peer connection. The first byte differs from that of the HTTP/2 preface, so that
    /// one port can serve both protocols.
    /// </summary>
    public static ReadOnlySpan<byte> Preface => "pinyon peer "u8;

    /// <summary>The name of the sender's cluster.</summary>
    public string ClusterName { get; init; } = DefaultClusterName;

    /// <summary>The name of the node that the client means to reach, or empty for any member.</summary>
    public string RecipientName { get; init; } = "";

    /// <summary>The run ID of the process that the client means to reach, or zero for any process.</summary>
    public ulong RecipientRunId { get; init; }

    /// <summary>The hash of the address to which the client connected.</summary>
    public ulong RecipientAddress { get; init; }

    /// <summary>The hashes of the client's <see cref="ClusterVerifier.ListAddresses"/>.</summary>
    public ImmutableArray<ulong> ListedAddresses { get; init; } = [];

    /// <summary>Whether the server found that its member list describes another cluster than the client's.</summary>
    public bool ListsOtherMembers { get; init; }

    /// <summary>Whether the sender is no member, and receives the other side's requests over this connection.</summary>
    public bool HasClientRole { get; init; }

    /// <summary>The address at which the client can be reached if it introduces itself; otherwise null.</summary>
    public HostPort? SenderAddress { get; init; }

    /// <summary>The server's <see cref="IntroductionReply.KnownAddresses"/>.</summary>
    public IReadOnlyList<HostPort>? KnownAddresses { get; init; }

    /// <summary>Returns the highest protocol version that both members support, or null if there is none.</summary>
    public static int? NegotiateVersion(PeerHello one, PeerHello other)
    {
        int version = Math.Min(one.MaxVersion, other.MaxVersion);
        return version >= Math.Max(one.MinVersion, other.MinVersion) ? version : null;
    }

    /// <summary>Parses a hello message from the start of <paramref name="bytes"/>.</summary>
    /// <param name="bytes">The bytes received so far.</param>
    /// <param name="hello">The message, or null if it is incomplete or invalid.</param>
    /// <param name="length">The message's length in bytes, as far as the received bytes show it.</param>
    public static FrameReadStatus Read(ReadOnlySpan<byte> bytes, out HelloMessage? hello, out int length)
    {
        hello = null;
        length = FixedLength;
        ReadOnlySpan<byte> prefix = bytes[..Math.Min(bytes.Length, Preface.Length)];
        if (!Preface.StartsWith(prefix)) return FrameReadStatus.Invalid;
        if (bytes.Length < FixedLength) return FrameReadStatus.NeedMoreData;

        length += BinaryPrimitives.ReadUInt16LittleEndian(bytes[16..]);
        if (bytes.Length < length) return FrameReadStatus.NeedMoreData;

        ReadOnlySpan<byte> remaining = bytes[FixedLength..length];
        ulong runId = ReadUInt64(ref remaining);
        ulong clock = ReadUInt64(ref remaining);
        var peer = new PeerHello(ReadString(ref remaining), runId, clock)
        {
            MinVersion = BinaryPrimitives.ReadUInt16LittleEndian(bytes[12..]),
            MaxVersion = BinaryPrimitives.ReadUInt16LittleEndian(bytes[14..]),
        };
        string rejection = ReadString(ref remaining);
        hello = new HelloMessage(peer with { Zone = ReadString(ref remaining) }, rejection)
        {
            ClusterName = ReadString(ref remaining),
            RecipientName = ReadString(ref remaining),
            RecipientRunId = ReadUInt64(ref remaining),
            RecipientAddress = ReadUInt64(ref remaining),
        };
        ulong flags = ReadUInt64(ref remaining);
        hello = hello with
        {
            ListsOtherMembers = (flags & ListsOtherMembersFlag) != 0,
            HasClientRole = (flags & ClientRoleFlag) != 0,
            ListedAddresses = ReadNumbers(ref remaining),
            SenderAddress = ReadAddress(ref remaining),
            KnownAddresses = (flags & AcceptsIntroductionFlag) != 0 ? ReadAddresses(ref remaining) : null,
        };
        return FrameReadStatus.Complete;
    }

    [SuppressMessage("ApiDesign", "RS0030", Justification = "The length of a hello fits in 16 bits.")]
    public byte[] ToBytes()
    {
        var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(Preface);
        writer.Write((ushort)Peer.MinVersion);
        writer.Write((ushort)Peer.MaxVersion);
        writer.Write((ushort)0); // The length, which is filled in below.
        writer.Write(Peer.RunId);
        writer.Write(Peer.Clock);
        WriteString(writer, Peer.Name);
        WriteString(writer, RejectionReason);
        WriteString(writer, Peer.Zone);
        WriteString(writer, ClusterName);
        WriteString(writer, RecipientName);
        writer.Write(RecipientRunId);
        writer.Write(RecipientAddress);
        ulong flags = ListsOtherMembers ? ListsOtherMembersFlag : 0;
        if (KnownAddresses is not null) flags |= AcceptsIntroductionFlag;
        if (HasClientRole) flags |= ClientRoleFlag;
        writer.Write(flags);
        writer.Write((ulong)ListedAddresses.Length);
        foreach (ulong address in ListedAddresses) writer.Write(address);
        WriteString(writer, $"{SenderAddress}");
        writer.Write((ulong)(KnownAddresses?.Count ?? 0));
        foreach (HostPort address in KnownAddresses ?? []) WriteString(writer, $"{address}");

        byte[] bytes = stream.ToArray();
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(16), (ushort)(bytes.Length - FixedLength));
        return bytes;
    }

    private static void WriteString(BinaryWriter writer, string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        int length = Math.Min(bytes.Length, MaxTextLength);
        writer.Write((ushort)length);
        writer.Write(bytes, 0, length);
    }

    private static ImmutableArray<ulong> ReadNumbers(ref ReadOnlySpan<byte> remaining)
    {
        ulong announced = ReadUInt64(ref remaining);
        ulong[] numbers = new ulong[Math.Min(announced, (ulong)(remaining.Length / sizeof(ulong)))];
        for (int i = 0; i < numbers.Length; i++) numbers[i] = ReadUInt64(ref remaining);
        return ImmutableArray.Create(numbers);
    }

    private static List<HostPort> ReadAddresses(ref ReadOnlySpan<byte> remaining)
    {
        List<HostPort> addresses = [];
        for (ulong unread = ReadUInt64(ref remaining); unread > 0 && !remaining.IsEmpty; unread--)
        {
            if (ReadAddress(ref remaining) is { } address) addresses.Add(address);
        }

        return addresses;
    }

    private static HostPort? ReadAddress(ref ReadOnlySpan<byte> remaining) =>
        HostPort.TryParse(ReadString(ref remaining), out HostPort address) ? address : null;

    private static ulong ReadUInt64(ref ReadOnlySpan<byte> remaining)
    {
        if (remaining.Length < sizeof(ulong)) return MissingField<ulong>(ref remaining);
        ulong number = BinaryPrimitives.ReadUInt64LittleEndian(remaining);
        remaining = remaining[sizeof(ulong)..];
        return number;
    }

    private static string ReadString(ref ReadOnlySpan<byte> remaining)
    {
        if (remaining.Length < 2) return MissingField<string>(ref remaining) ?? "";
        int length = Math.Min(BinaryPrimitives.ReadUInt16LittleEndian(remaining), remaining.Length - 2);
        string text = Encoding.UTF8.GetString(remaining.Slice(2, length));
        remaining = remaining[(2 + length)..];
        return text;
    }

    /// <summary>
    /// Handles a missing field: discards the remaining bytes, so that all later fields are missing too, and returns the
    /// default value.
    /// </summary>
    private static T? MissingField<T>(ref ReadOnlySpan<byte> remaining)
    {
        remaining = default;
        return default;
    }
}
