using System.Buffers.Binary;
using System.Text;

namespace Pinyon.Hostile.Tests.Clients;

/// <summary>Encodes HTTP/2 frames by hand, so that a hostile client can violate the protocol.</summary>
internal static class Http2Bytes
{
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const byte Settings = 4;
    private const byte Continuation = 9;
    private const byte EndHeaders = 4;

    private static readonly byte[] CancelCode = [0, 0, 0, 8];

    private static readonly byte[] CallHeaders =
    [
        .. Header(":method", "POST"), .. Header(":scheme", "http"), .. Header(":authority", "a"),
        .. Header(":path", "/pinyon.peer.v1.PeerTunnel/Open"), .. Header("te", "trailers"),
        .. Header("content-type", "application/grpc"),
    ];

    public static byte[] Preface { get; } =
        [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(Settings, 0, 0, [])];

    /// <summary>Returns the HEADERS frame that starts a call of the peer port's gRPC service.</summary>
    public static byte[] Call(int stream) => Frame(Headers, EndHeaders, stream, CallHeaders);

    /// <summary>Returns frames with 60 KB of headers, but not the end of the header block.</summary>
    public static byte[] UnfinishedHeaders(int stream)
    {
        byte[] header = [0, 1, (byte)'x', 0x7F, 0xB1, 0xE9, 0x01, .. Enumerable.Repeat((byte)'a', 30_000)];
        IEnumerable<byte[]> parts = header.Concat(header).Chunk(16_000);
        return
        [
            .. Frame(Headers, 0, stream, CallHeaders),
            .. parts.SelectMany(part => Frame(Continuation, 0, stream, part)),
        ];
    }

    /// <summary>Returns a call whose headers expand to 60 KB. The call on stream 1 must be sent first.</summary>
    public static byte[] ExpandingCall(int stream)
    {
        const byte NewestTableEntry = 0xBE;
        byte[] tableEntry = [0x40, 1, (byte)'x', 0x7F, 0xA1, 0x1E, .. Enumerable.Repeat((byte)'a', 4_000)];
        byte[] headers = [.. CallHeaders, .. stream == 1 ? tableEntry : [], .. Enumerable.Repeat(NewestTableEntry, 14)];
        return Frame(Headers, EndHeaders, stream, headers);
    }

    public static byte[] Cancel(int stream) => Frame(Reset, 0, stream, CancelCode);

    /// <summary>Returns a DATA frame with one chunk of a peer connection.</summary>
    /// <param name="stream">The stream ID of the call, which must be odd.</param>
    /// <param name="bytes">At most 16,000 bytes of the peer protocol.</param>
    public static byte[] Chunk(int stream, byte[] bytes)
    {
        byte[] chunk = [0x0A, (byte)(bytes.Length | 0x80), (byte)(bytes.Length >> 7), .. bytes];
        byte[] prefix = new byte[5];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), chunk.Length);
        return Frame(Data, 0, stream, [.. prefix, .. chunk]);
    }

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload)
    {
        byte[] frame = new byte[9 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame, payload.Length << 8);
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        payload.CopyTo(frame, 9);
        return frame;
    }

    // Encodes an HPACK literal without indexing, so no dynamic table is needed.
    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];
}
