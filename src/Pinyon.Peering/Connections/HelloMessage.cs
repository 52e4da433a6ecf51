using System.Buffers.Binary;
using System.Text;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>The handshake message that each side sends first on a peer connection.</summary>
/// <param name="Peer">The sender's identity and supported protocol versions.</param>
/// <param name="RejectionReason">
/// The reason why the server rejects the connection, or empty if it accepts. Always empty from the client.
/// </param>
internal sealed record HelloMessage(PeerHello Peer, string RejectionReason = "")
{
    // Wire format:
    //
    //   0         12            14            16       18       26      34
    //   | preface | min version | max version | length | run ID | clock | name | rejection | zone | newer fields …
    //
    // Numbers are little-endian, and length counts the bytes after the length field. A string is its length in bytes
    // (u16) followed by UTF-8. A reader skips unknown fields and treats missing fields as zero or empty. Members with
    // no protocol version in common can therefore still read this message and report the mismatch.

    private const int FixedLength = 18;
    private const int MaxTextLength = 1024;

    /// <summary>
    /// The magic bytes that start a peer connection. The first byte differs from that of the HTTP/2 preface, so that
    /// one port can serve both protocols.
    /// </summary>
    public static ReadOnlySpan<byte> Preface => "pinyon peer "u8;

    /// <summary>Returns the highest protocol version that both members support, or null if there is none.</summary>
    public static int? NegotiateVersion(PeerHello one, PeerHello other)
    {
        int version = Math.Min(one.MaxVersion, other.MaxVersion);
        return version >= Math.Max(one.MinVersion, other.MinVersion) ? version : null;
    }

    /// <summary>Parses a hello message from the start of <paramref name="bytes"/>.</summary>
    /// <param name="bytes">The bytes received so far.</param>
    /// <param name="hello">The message, or null if it is incomplete or invalid.</param>
    /// <param name="length">The message's length in bytes, if it is complete.</param>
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
        hello = new HelloMessage(peer with { Zone = ReadString(ref remaining) }, rejection);
        return FrameReadStatus.Complete;
    }

    public byte[] ToBytes()
    {
        byte[] name = EncodeTruncated(Peer.Name);
        byte[] rejection = EncodeTruncated(RejectionReason);
        byte[] zone = EncodeTruncated(Peer.Zone);
        byte[] bytes = new byte[FixedLength + 22 + name.Length + rejection.Length + zone.Length];
        Preface.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(12), (ushort)Peer.MinVersion);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(14), (ushort)Peer.MaxVersion);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(16), (ushort)(bytes.Length - FixedLength));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(18), Peer.RunId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(26), Peer.Clock);
        WriteString(name, bytes.AsSpan(34));
        WriteString(rejection, bytes.AsSpan(36 + name.Length));
        WriteString(zone, bytes.AsSpan(38 + name.Length + rejection.Length));
        return bytes;
    }

    private static byte[] EncodeTruncated(string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        return bytes.Length <= MaxTextLength ? bytes : bytes[..MaxTextLength];
    }

    private static void WriteString(byte[] text, Span<byte> bytes)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, (ushort)text.Length);
        text.CopyTo(bytes[2..]);
    }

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
