using System.Buffers;
using System.Buffers.Binary;

namespace Pinyon.Peering.Transfers;

/// <summary>The content of the frame that starts the transfer of a large request or reply.</summary>
/// <param name="Head">The first bytes of the message: its header and metadata, up to 64 KB of them.</param>
/// <param name="BodyLength">The number of bytes that follow in data frames.</param>
/// <param name="EarlyBytes">The credit that the sender has taken from the connection's window.</param>
internal readonly record struct TransferStart(ReadOnlyMemory<byte> Head, int BodyLength, int EarlyBytes)
{
    // Wire format: body length u32 | early bytes u32 | head …

    public const int MaxHeadLength = 64 << 10;

    /// <summary>
    /// The interval in which a transfer must progress after <see cref="GetTimeout"/> has passed. It is long, because a
    /// value's receiver grants more credit only when its own slow client has read most of a window.
    /// </summary>
    public static readonly TimeSpan OverdueInterval = TimeSpan.FromMinutes(4);

    private const int FixedLength = 2 * sizeof(int);

    /// <summary>The length of the whole message, in bytes.</summary>
    public long MessageLength => (long)Head.Length + BodyLength;

    /// <summary>
    /// Returns the time for which a transfer may keep memory that others wait for: 15 seconds, and one second per
    /// megabyte. Only a value that is being read as a stream may take longer.
    /// </summary>
    public static TimeSpan GetTimeout(long bytes) => TimeSpan.FromSeconds(15 + (bytes >> 20));

    /// <summary>Decodes and validates a start frame, and copies its head.</summary>
    public static bool TryRead(ReadOnlySpan<byte> frame, out TransferStart start)
    {
        start = default;
        if (frame.Length is < FixedLength or > FixedLength + MaxHeadLength) return false;

        int bodyLength = BinaryPrimitives.ReadInt32LittleEndian(frame);
        uint earlyBytes = BinaryPrimitives.ReadUInt32LittleEndian(frame[sizeof(int)..]);
        if (bodyLength <= 0 || earlyBytes > Math.Min(bodyLength, SendFlowControl.MaxEarlyBytes)) return false;

        start = new TransferStart(frame[FixedLength..].ToArray(), bodyLength, (int)earlyBytes);
        return true;
    }

    public static void Write(TransferStart start, IBufferWriter<byte> writer)
    {
        Span<byte> frame = writer.GetSpan(FixedLength + start.Head.Length);
        BinaryPrimitives.WriteInt32LittleEndian(frame, start.BodyLength);
        BinaryPrimitives.WriteInt32LittleEndian(frame[sizeof(int)..], start.EarlyBytes);
        start.Head.Span.CopyTo(frame[FixedLength..]);
        writer.Advance(FixedLength + start.Head.Length);
    }
}
