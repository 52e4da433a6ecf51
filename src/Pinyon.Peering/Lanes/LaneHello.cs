using System.Buffers.Binary;
using System.Text;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes;

/// <summary>The handshake message that each side sends first on a peer connection.</summary>
/// <param name="Peer">The sender's identity and supported protocol versions.</param>
/// <param name="Refusal">
/// The reason why the server rejects the connection, or empty if it accepts. Always empty from the client.
/// </param>
internal sealed record LaneHello(PeerHello Peer, string Refusal = "")
{
    // Wire format:
    //
    //   0         12            14            16       18       26      34
    //   | preface | min version | max version | length | run ID | clock | name | rejection | newer fields …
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
    public static ReadOnlySpan<byte> Preface => "pinyon lane "u8;

    /// <summary>Returns the highest protocol version that both members support, or null if there is none.</summary>
    public static int? CommonVersion(PeerHello one, PeerHello other)
    {
        int version = Math.Min(one.Newest, other.Newest);
        return version >= Math.Max(one.Oldest, other.Oldest) ? version : null;
    }

    /// <summary>Parses a hello message from the start of <paramref name="bytes"/>.</summary>
    /// <param name="bytes">The bytes received so far.</param>
    /// <param name="hello">The message, or null if it is incomplete or invalid.</param>
    /// <param name="length">The message's length in bytes, if it is complete.</param>
    public static LaneRead Read(ReadOnlySpan<byte> bytes, out LaneHello? hello, out int length)
    {
        hello = null;
        length = FixedLength;
        ReadOnlySpan<byte> begin = bytes[..Math.Min(bytes.Length, Preface.Length)];
        if (!Preface.StartsWith(begin)) return LaneRead.Invalid;
        if (bytes.Length < FixedLength) return LaneRead.More;

        length += BinaryPrimitives.ReadUInt16LittleEndian(bytes[16..]);
        if (bytes.Length < length) return LaneRead.More;

        ReadOnlySpan<byte> rest = bytes[FixedLength..length];
        ulong instance = TakeNumber(ref rest);
        ulong clock = TakeNumber(ref rest);
        var peer = new PeerHello(TakeText(ref rest), instance, clock)
        {
            Oldest = BinaryPrimitives.ReadUInt16LittleEndian(bytes[12..]),
            Newest = BinaryPrimitives.ReadUInt16LittleEndian(bytes[14..]),
        };
        hello = new LaneHello(peer, TakeText(ref rest));
        return LaneRead.Complete;
    }

    public byte[] ToBytes()
    {
        byte[] name = TextOf(Peer.Name);
        byte[] refusal = TextOf(Refusal);
        byte[] bytes = new byte[FixedLength + 20 + name.Length + refusal.Length];
        Preface.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(12), (ushort)Peer.Oldest);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(14), (ushort)Peer.Newest);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(16), (ushort)(bytes.Length - FixedLength));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(18), Peer.Instance);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(26), Peer.Clock);
        WriteText(name, bytes.AsSpan(34));
        WriteText(refusal, bytes.AsSpan(36 + name.Length));
        return bytes;
    }

    private static byte[] TextOf(string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        return bytes.Length <= MaxTextLength ? bytes : bytes[..MaxTextLength];
    }

    private static void WriteText(byte[] text, Span<byte> bytes)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, (ushort)text.Length);
        text.CopyTo(bytes[2..]);
    }

    private static ulong TakeNumber(ref ReadOnlySpan<byte> rest)
    {
        if (rest.Length < sizeof(ulong)) return Nothing<ulong>(ref rest);
        ulong number = BinaryPrimitives.ReadUInt64LittleEndian(rest);
        rest = rest[sizeof(ulong)..];
        return number;
    }

    private static string TakeText(ref ReadOnlySpan<byte> rest)
    {
        if (rest.Length < 2) return Nothing<string>(ref rest) ?? "";
        int length = Math.Min(BinaryPrimitives.ReadUInt16LittleEndian(rest), rest.Length - 2);
        string text = Encoding.UTF8.GetString(rest.Slice(2, length));
        rest = rest[(2 + length)..];
        return text;
    }

    /// <summary>
    /// Handles a missing field: discards the remaining bytes, so that all later fields are missing too, and returns the
    /// default value.
    /// </summary>
    private static T? Nothing<T>(ref ReadOnlySpan<byte> rest)
    {
        rest = default;
        return default;
    }
}
