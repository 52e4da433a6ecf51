using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Pinyon.Peering.Connections;

/// <summary>The header that precedes every message on a peer connection.</summary>
/// <param name="Length">The length of the message that follows, in bytes.</param>
/// <param name="RequestId">The request ID, which the client chooses and the server repeats in its reply.</param>
/// <param name="Type">The frame's type.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FrameHeader(uint Length, uint RequestId, FrameType Type)
{
    // Wire format, with little-endian numbers:
    //
    //   0        4            8      9
    //   | length | request ID | type | message …
    //
    // Before any frame, both sides send a HelloMessage. Replies may arrive in any order.

    public const int HeaderLength = 9;

    /// <summary>
    /// The maximum size of a frame in bytes, including its header. Requests that are routed to a peer connection are
    /// much smaller.
    /// </summary>
    public const int MaxFrameSize = 1 << 20;

    /// <summary>The maximum length in bytes of the message in a frame, excluding the header.</summary>
    public const int MaxMessageLength = MaxFrameSize - HeaderLength;

    /// <summary>
    /// The maximum length in bytes of a reply on a peer connection: a 64 KB value plus metadata. A larger reply would
    /// delay the replies behind it, so the client fetches it over the separate HTTP/2 bulk connection instead.
    /// </summary>
    public const int MaxReplyLength = 65 << 10;

    public static FrameHeader Read(ReadOnlySpan<byte> bytes) => new(
        BinaryPrimitives.ReadUInt32LittleEndian(bytes),
        BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]),
        (FrameType)bytes[8]);

    public void Write(Span<byte> bytes)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Length);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[4..], RequestId);
        bytes[8] = (byte)Type;
    }
}
