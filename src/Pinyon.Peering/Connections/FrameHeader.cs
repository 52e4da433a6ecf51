using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Pinyon.Peering.Connections;

/// <summary>The header that precedes every message on a peer connection.</summary>
/// <param name="Length">The length of the message that follows, in bytes.</param>
/// <param name="RequestId">The request ID, which the request's sender chooses and all related frames repeat.</param>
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
    /// The maximum size of a frame in bytes, including its header. Only watermarks and group definitions need it.
    /// </summary>
    public const int MaxFrameSize = 1 << 20;

    /// <summary>The maximum length in bytes of the message in a frame, excluding the header.</summary>
    public const int MaxMessageLength = MaxFrameSize - HeaderLength;

    /// <summary>
    /// The maximum length in bytes of a request or reply that is sent in one frame: a 64 KB value plus metadata. A
    /// longer message would delay the messages behind it, and is sent as a transfer.
    /// </summary>
    public const int MaxSmallLength = 65 << 10;

    /// <summary>Set in the request IDs of the accepting side, so that the two sides never use the same ID.</summary>
    public const uint AcceptorIdBit = 1u << 31;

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
