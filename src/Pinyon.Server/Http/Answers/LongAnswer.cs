using System.Buffers;
using System.IO.Pipelines;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http.Answers;

/// <summary>Sends a long value in pieces, each when the client has read the one before: it is never copied whole.
/// </summary>
/// <param name="time">The clock for clients that read slowly.</param>
internal sealed class LongAnswer(TimeProvider time)
{
    /// <summary>Longer values are sent in pieces of this size; others in one write with the rest.</summary>
    public const int PieceSize = 64 << 10;

    /// <summary>Answers under way that get larger pieces, and larger buffers of the system. What clients do not read
    /// stays there: thousands of them could fill what the system has for all connections, and stop every one.</summary>
    private const int MostLarge = 128;

    private const int SmallPiece = 16 << 10;
    private const int LargeSendBuffer = 256 << 10;

    private int _large;

    /// <summary>Sends the body of a response whose headers are set, but for its length.</summary>
    /// <param name="context">The request.</param>
    /// <param name="entry">The entry, whose stream is read to its end; its caller disposes it.</param>
    /// <param name="before">What stands in front of the value.</param>
    /// <param name="after">What stands behind it.</param>
    /// <param name="isText">The value is escaped as a part of a JSON string.</param>
    /// <exception cref="IOException">The rest of the value cannot be had.</exception>
    public async Task SendAsync(
        HttpContext context, CacheEntry entry, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after, bool isText)
    {
        // How long it is when it is escaped is known only at its end, so such an answer is sent in chunks.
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
            context.Abort();   // the client reads too slowly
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
            int cut = 0;   // bytes at the beginning of the piece that belong to a character of the last one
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
