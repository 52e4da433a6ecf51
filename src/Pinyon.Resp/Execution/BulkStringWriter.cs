using System.Buffers;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Execution;

/// <summary>Lets the store copy a value straight into a reply. Each advance appends one bulk string.</summary>
internal sealed class BulkStringWriter : IBufferWriter<byte>
{
    /// <summary>The length of a dollar sign, a 32-bit length and two line ends.</summary>
    private const int MaxFramingBytes = 15;

    private int _reservedLength;
    private int _headerLength;

    /// <summary>The replies to which the next value is appended.</summary>
    public RespWriter Output { get; set; } = null!;

    private static ReadOnlySpan<byte> LineEnd => "\r\n"u8;

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Span<byte> reply = Output.GetSpan(sizeHint + MaxFramingBytes);
        _reservedLength = sizeHint;
        _headerLength = RespWriter.FormatHeader(reply, '$', sizeHint);
        return reply[_headerLength..];
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => throw new NotSupportedException();

    public void Advance(int count)
    {
        // The reserved length includes the entry's metadata, so the value's length can have fewer digits.
        Span<byte> reply = Output.Buffer.FreeSpan;
        int start = count == _reservedLength ? _headerLength : RespWriter.FormatHeader(reply, '$', count);
        if (start != _headerLength) reply.Slice(_headerLength, count).CopyTo(reply[start..]);
        LineEnd.CopyTo(reply[(start + count)..]);
        Output.Advance(start + count + LineEnd.Length);
    }
}
