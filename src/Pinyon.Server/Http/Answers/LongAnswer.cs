using System.Buffers;
using System.IO.Pipelines;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http.Answers;

/// <summary>
/// Streams a large value to an HTTP client in chunks. Each chunk is sent only after the client has accepted the
/// previous one, so the value is never copied into memory as a whole.
/// </summary>
/// <param name="time">The clock for the timeout that disconnects slow clients.</param>
internal sealed class LongAnswer(TimeProvider time)
{
    /// <summary>
    /// The size of the chunks in which a large value is streamed, in bytes. A value up to this size is sent in a single
    /// write instead.
    /// </summary>
    public const int PieceSize = 64 << 10;

    /// <summary>
    /// The maximum number of concurrent responses that use large chunks and an enlarged socket send buffer. Unread data
    /// stays in the kernel's buffers, so thousands of slow clients could otherwise exhaust the kernel's socket memory
    /// and stall every connection.
    /// </summary>
    private const int MostLarge = 128;

    private const int SmallPiece = 16 << 10;
    private const int LargeSendBuffer = 256 << 10;

    private int _large;

    /// <summary>
    /// Streams a value as the response body, and sets Content-Length if the length is known. The caller must have set
    /// all other headers.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="entry">
    /// The entry whose value is sent. Its stream is read to the end, and the caller disposes it.
    /// </param>
    /// <param name="before">The bytes to write before the value.</param>
    /// <param name="after">The bytes to write after the value.</param>
    /// <param name="isText">True to escape the value as the contents of a JSON string.</param>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    public async Task SendAsync(
        HttpContext context, CacheEntry entry, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after, bool isText)
    {
        // The length of escaped text is not known in advance, so such a response uses chunked transfer encoding instead
        // of Content-Length.
        if (!isText) context.Response.ContentLength = before.Length + entry.Length + after.Length;
        if (HttpMethods.IsHead(context.Request.Method)) return;

        using var limit = new CancellationTokenSource(TransferTime.Of(entry.Length), time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, context.RequestAborted);
        bool isLarge = Interlocked.Increment(ref _large) <= MostLarge;
        try
        {
            if (isLarge) ConnectionLimit.SetSendBuffer(context, LargeSendBuffer);
            int size = isLarge ? PieceSize : SmallPiece;
            PipeWriter writer = context.Response.BodyWriter;
            writer.Write(before.Span);
            if (isText) await WriteTextAsync(writer, entry, size, either.Token);
            else await WriteBytesAsync(writer, entry, size, either.Token);
            writer.Write(after.Span);
            await writer.FlushAsync(either.Token);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            context.Abort(); // The client is reading too slowly.
        }
        finally
        {
            Interlocked.Decrement(ref _large);
            if (isLarge) ConnectionLimit.SetSendBuffer(context, ConnectionLimit.SendBuffer);
        }
    }

    private static async Task WriteBytesAsync(
        PipeWriter writer, CacheEntry entry, int size, CancellationToken cancellationToken)
    {
        for (long at = 0; at < entry.Length;)
        {
            int count = await ReadAsync(entry, at, writer.GetMemory(size)[..size], cancellationToken);
            writer.Advance(count);
            await writer.FlushAsync(cancellationToken);
            at += count;
        }
    }

    private static async Task WriteTextAsync(
        PipeWriter writer, CacheEntry entry, int size, CancellationToken cancellationToken)
    {
        byte[] piece = ArrayPool<byte>.Shared.Rent(size);
        try
        {
            // The number of bytes at the start of the buffer that were carried over from the previous chunk, because
            // they begin an incomplete UTF-8 character.
            int cut = 0;
            for (long at = 0; at < entry.Length;)
            {
                int count = await ReadAsync(entry, at, piece.AsMemory(cut, size - cut), cancellationToken);
                at += count;
                Span<byte> text = piece.AsSpan(0, cut + count);
                cut = at < entry.Length ? JsonText.CutCharacter(text) : 0;
                JsonText.Escape(text[..^cut], writer);
                text[^cut..].CopyTo(piece);
                await writer.FlushAsync(cancellationToken);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(piece);
        }
    }

    private static ValueTask<int> ReadAsync(
        in CacheEntry entry, long at, Memory<byte> piece, CancellationToken cancellationToken)
    {
        if (entry.Stream is not null) return entry.Stream.ReadAsync(piece, cancellationToken);

        ReadOnlyMemory<byte> rest = entry.Value[(int)at..];
        int count = Math.Min(rest.Length, piece.Length);
        rest[..count].CopyTo(piece);
        return new(count);
    }
}
