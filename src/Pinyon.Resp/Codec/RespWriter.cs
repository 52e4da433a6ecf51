using System.Buffers.Text;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace Pinyon.Resp.Codec;

/// <summary>
/// Encodes replies into a pooled buffer. In RESP2, each type that only RESP3 has is written as Redis writes it: maps,
/// sets and pushes as arrays, and verbatim strings as bulk strings.
/// </summary>
/// <remarks>Every write can throw <see cref="BufferLimitException"/> if the writer has a budget.</remarks>
/// <param name="protocol">The initial value of <see cref="Protocol"/>.</param>
/// <param name="budget">The budget for a large buffer, or null for no limit.</param>
internal sealed class RespWriter(RespProtocol protocol = RespProtocol.Resp2, MemoryBudget? budget = null) : IDisposable
{
    /// <summary>The size up to which a writer may overdraw its budget.</summary>
    public const int MaxOverdraftBytes = 128 << 10;

    /// <summary>The length of a type prefix, a 64-bit integer with its sign, and a line end.</summary>
    private const int MaxHeaderBytes = 23;

    public RespProtocol Protocol { get; set; } = protocol;

    /// <summary>The buffer of the written bytes, from which a connection consumes those that it has sent.</summary>
    public ByteBuffer Buffer { get; } = new(budget, MaxOverdraftBytes);

    public int Length => Buffer.Length;

    public ReadOnlySpan<byte> WrittenSpan => Buffer.Span;

    /// <summary>The total number of error replies.</summary>
    public long ErrorCount { get; private set; }

    private static ReadOnlySpan<byte> LineEnd => "\r\n"u8;

    private bool IsResp3 => Protocol is RespProtocol.Resp3;

    /// <summary>Undoes the writes since <see cref="Length"/> had the value <paramref name="length"/>.</summary>
    public void Truncate(int length) => Buffer.Truncate(length);

    /// <summary>Discards the written bytes and releases the buffer. The writer remains usable.</summary>
    public void Clear() => Buffer.Clear();

    /// <inheritdoc cref="Clear"/>
    public void Dispose() => Clear();

    public byte[] ToArray() => ByteArrays.Copy(WrittenSpan);

    /// <summary>Returns the written bytes, without copying a large buffer, and clears the writer.</summary>
    public ReadOnlyMemory<byte> Detach()
    {
        ReadOnlyMemory<byte> bytes = Buffer.Share(WrittenSpan);
        Clear();
        return bytes;
    }

    public void WriteOk() => WriteRaw("+OK\r\n"u8);

    /// <summary>Writes a status reply, which must not contain a line break.</summary>
    public void WriteSimpleString(ReadOnlySpan<byte> text)
    {
        WriteRaw("+"u8);
        WriteRaw(text);
        WriteLineEnd();
    }

    /// <summary>Writes a status reply. Line breaks in the text become spaces.</summary>
    public void WriteSimpleString(string text) => WriteLine("+"u8, text);

    /// <summary>Writes an error reply. Line breaks in the message become spaces.</summary>
    /// <param name="message">The error's code and text, such as <c>ERR syntax error</c>.</param>
    public void WriteError(string message)
    {
        WriteLine("-"u8, message);
        CountError();
    }

    /// <summary>Counts an error reply that is written in its encoded form.</summary>
    public void CountError(long count = 1) => ErrorCount += count;

    public void WriteInteger(long value) => WriteHeader(':', value);

    public void WriteBulkString(ReadOnlySpan<byte> value)
    {
        Span<byte> target = GetSpan(MaxHeaderBytes + value.Length + LineEnd.Length);
        int headerLength = FormatHeader(target, '$', value.Length);
        value.CopyTo(target[headerLength..]);
        LineEnd.CopyTo(target[(headerLength + value.Length)..]);
        Advance(headerLength + value.Length + LineEnd.Length);
    }

    public void WriteBulkString(string value)
    {
        WriteBulkHeader(Encoding.UTF8.GetByteCount(value));
        WriteUtf8(value);
        WriteLineEnd();
    }

    /// <summary>Writes the decimal digits of a number as a bulk string.</summary>
    public void WriteBulkString(long value)
    {
        Span<byte> digits = stackalloc byte[MaxHeaderBytes];
        value.TryFormat(digits, out int length, provider: CultureInfo.InvariantCulture);
        WriteBulkString(digits[..length]);
    }

    public void WriteNull() => WriteRaw(IsResp3 ? "_\r\n"u8 : "$-1\r\n"u8);

    public void WriteNullArray() => WriteRaw(IsResp3 ? "_\r\n"u8 : "*-1\r\n"u8);

    /// <summary>Writes plain text that clients show without escaping, such as the reply of INFO.</summary>
    public void WriteVerbatimString(string text)
    {
        ReadOnlySpan<byte> format = IsResp3 ? "txt:"u8 : default;
        WriteHeader(IsResp3 ? '=' : '$', format.Length + Encoding.UTF8.GetByteCount(text));
        WriteRaw(format);
        WriteUtf8(text);
        WriteLineEnd();
    }

    public void WriteArrayHeader(int count) => WriteHeader('*', count);

    public void WriteMapHeader(int pairs) => WriteHeader(IsResp3 ? '%' : '*', IsResp3 ? pairs : 2L * pairs);

    public void WriteSetHeader(int count) => WriteHeader(IsResp3 ? '~' : '*', count);

    public void WritePushHeader(int count) => WriteHeader(IsResp3 ? '>' : '*', count);

    /// <summary>Starts a bulk string. Its bytes and a call of <see cref="WriteLineEnd"/> must follow.</summary>
    public void WriteBulkHeader(long length) => WriteHeader('$', length);

    public void WriteLineEnd() => WriteRaw(LineEnd);

    /// <summary>Appends bytes that are already encoded.</summary>
    public void WriteRaw(ReadOnlySpan<byte> bytes)
    {
        if (!Buffer.TryAppend(bytes)) throw new BufferLimitException();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> GetSpan(int sizeHint = 0) =>
        Buffer.TryEnsureFree(Math.Max(sizeHint, 1)) ? Buffer.FreeSpan : throw new BufferLimitException();

    public Memory<byte> GetMemory(int sizeHint = 0) =>
        Buffer.TryEnsureFree(Math.Max(sizeHint, 1)) ? Buffer.FreeMemory : throw new BufferLimitException();

    public void Advance(int count) => Buffer.Advance(count);

    public static int FormatHeader(Span<byte> target, char type, long number)
    {
        target[0] = (byte)type;
        Utf8Formatter.TryFormat(number, target[1..], out int digits);
        LineEnd.CopyTo(target[(1 + digits)..]);
        return 1 + digits + LineEnd.Length;
    }

    private void WriteHeader(char type, long number) => Advance(FormatHeader(GetSpan(MaxHeaderBytes), type, number));

    private void WriteUtf8(string text) =>
        Advance(Encoding.UTF8.GetBytes(text, GetSpan(Encoding.UTF8.GetByteCount(text))));

    private void WriteLine(ReadOnlySpan<byte> type, string text)
    {
        WriteRaw(type);
        WriteUtf8(text.Replace('\r', ' ').Replace('\n', ' '));
        WriteLineEnd();
    }
}

/// <summary>The version of the Redis protocol in which replies are encoded. A client selects it with HELLO.</summary>
internal enum RespProtocol : byte
{
    Resp2 = 2,
    Resp3 = 3,
}

/// <summary>
/// Thrown when a reply does not fit the buffer memory. The message is the error reply for the client.
/// </summary>
internal sealed class BufferLimitException()
    : Exception("OOM the reply does not fit the memory for client buffers; request less data at once, or retry");
