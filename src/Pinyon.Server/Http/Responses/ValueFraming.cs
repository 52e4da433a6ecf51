using System.Buffers;
using System.IO.Pipelines;

namespace Pinyon.Server.Http.Responses;

/// <summary>The form that a value has in a response body.</summary>
/// <param name="Prefix">The bytes before the value.</param>
/// <param name="Suffix">The bytes after the value.</param>
/// <param name="IsEscaped">Whether the value is escaped as the contents of a JSON string.</param>
internal sealed record ValueFraming(ReadOnlyMemory<byte> Prefix, ReadOnlyMemory<byte> Suffix, bool IsEscaped = false)
{
    /// <summary>The framing of a body that is only the value.</summary>
    public static ValueFraming None { get; } = new(Prefix: default, Suffix: default);

    /// <summary>The length of the prefix and the suffix.</summary>
    public int Length => Prefix.Length + Suffix.Length;

    /// <summary>Returns the length of a value in the body, without the prefix and the suffix.</summary>
    /// <exception cref="Api.ApiException">A value to escape is not UTF-8.</exception>
    public long GetEncodedLength(ReadOnlySpan<byte> value)
    {
        if (!IsEscaped) return value.Length;
        JsonStringEncoder.ThrowIfBinary(value);
        return JsonStringEncoder.GetEscapedLength(value);
    }

    /// <summary>Sends a whole response body in a single flush.</summary>
    /// <param name="response">The response, which has all headers except Content-Length.</param>
    /// <param name="value">The value, of at most 64 KB.</param>
    /// <param name="encodedLength">The result of <see cref="GetEncodedLength"/>.</param>
    /// <param name="buffer">The response's buffer, whose array is returned before the flush, or null.</param>
    public async Task WriteAsync(
        HttpResponse response, ReadOnlyMemory<byte> value, long encodedLength, ValueBuffer? buffer = null)
    {
        response.ContentLength = Length + encodedLength;

        // Start the response first, because Kestrel makes an extra copy of any body bytes written before the headers.
        // No cancellation token is needed here or for the flush: both complete when the connection closes.
        await response.StartAsync(CancellationToken.None);
        PipeWriter writer = response.BodyWriter;
        if (!Prefix.IsEmpty) writer.Write(Prefix.Span);
        if (encodedLength > value.Length) JsonStringEncoder.Escape(value.Span, writer);
        else Copy(value.Span, writer);
        if (!Suffix.IsEmpty) writer.Write(Suffix.Span);
        buffer?.ReturnArray();
        await writer.FlushAsync(CancellationToken.None);
    }

    // Requests one long buffer, because Write would fill one small buffer after another.
    private static void Copy(ReadOnlySpan<byte> bytes, PipeWriter writer)
    {
        if (bytes.IsEmpty) return;
        bytes.CopyTo(writer.GetSpan(bytes.Length));
        writer.Advance(bytes.Length);
    }
}
