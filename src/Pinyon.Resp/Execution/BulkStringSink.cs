using System.Globalization;
using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Execution;

/// <summary>Lets the store copy a value straight into a reply, as a bulk string.</summary>
internal ref struct BulkStringSink(RespWriter output) : IValueSink
{
    /// <summary>The length of a dollar sign, a 32-bit length and two line ends.</summary>
    private const int MaxFramingBytes = 15;

    private Span<byte> _reply;
    private int _reservedLength;
    private int _headerLength;

    private static ReadOnlySpan<byte> LineEnd => "\r\n"u8;

    public Span<byte> Reserve(int length)
    {
        _reply = output.GetSpan(length + MaxFramingBytes);
        _reservedLength = length;
        WriteHeader(length);
        return _reply[_headerLength..];
    }

    public void Commit(scoped ReadOnlySpan<byte> value)
    {
        // If the store copied metadata in front of the value, move the value over it.
        if (value.Length != _reservedLength)
        {
            WriteHeader(value.Length);
            value.CopyTo(_reply[_headerLength..]);
        }

        LineEnd.CopyTo(_reply[(_headerLength + value.Length)..]);
        output.Advance(_headerLength + value.Length + LineEnd.Length);
    }

    private void WriteHeader(int length)
    {
        _reply[0] = (byte)'$';
        length.TryFormat(_reply[1..], out int digits, provider: CultureInfo.InvariantCulture);
        LineEnd.CopyTo(_reply[(1 + digits)..]);
        _headerLength = 1 + digits + LineEnd.Length;
    }
}
