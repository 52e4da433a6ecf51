using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Primitives;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Reads HTTP request bodies into memory, enforcing a size limit per body and a memory budget for all in-flight bodies
/// together.
/// </summary>
/// <remarks>
/// Memory is allocated as bytes arrive, not according to Content-Length, so ten thousand clients that announce 64 MB
/// and send ten bytes occupy only ten thousand small buffers. Small bodies count towards the budget but are always
/// accepted, so that a few large, slow uploads cannot block all other requests.
/// </remarks>
internal sealed class RequestBodies(int maxBytes, long maxTotalBytes, TimeProvider time)
{
    private const int FirstSize = 4 << 10;

    /// <summary>
    /// A request body of up to this many bytes is always accepted, even when the memory budget for all bodies is
    /// exhausted.
    /// </summary>
    private const int SmallSize = 16 << 10;

    /// <summary>
    /// The size in bytes from which a discarded buffer counts towards a forced garbage collection. Receiving this much
    /// data takes longer than collecting the node's small managed heap.
    /// </summary>
    private const int LargeSize = 8 << 20;

    private long _reserved;
    private long _dropped;

    /// <summary>The memory that is currently reserved for in-flight request bodies, in bytes.</summary>
    public long Reserved => Interlocked.Read(ref _reserved);

    /// <summary>
    /// Reads the whole request body into memory, and then marks the connection as active so that it is not evicted.
    /// </summary>
    /// <exception cref="BadHttpRequestException">
    /// The body is too large, arrives too slowly, exceeds the memory budget for all bodies, is compressed, or has
    /// malformed chunks.
    /// </exception>
    public async ValueTask<RequestBody> ReadAsync(HttpContext context)
    {
        HttpRequest request = context.Request;
        if (request.ContentLength > maxBytes)
        {
            throw TooLarge();
        }

        if (request.Headers.ContentEncoding is { Count: > 0 } encoding && !IsPlain(encoding))
        {
            throw new BadHttpRequestException(
                $"The body's encoding is {encoding}; send it without one.", StatusCodes.Status415UnsupportedMediaType);
        }

        var body = new RequestBody(this);
        try
        {
            await FillAsync(context, body);
            context.Features.Get<ConnectionQueue.Ticket>()?.Serve();
            return body;
        }
        catch (IOException exception) when (exception is not (BadHttpRequestException or ConnectionResetException))
        {
            // Kestrel throws a plain IOException for some malformed chunks, such as a chunk size above 2 GB. Report it
            // as a bad request.
            body.Dispose();
            throw new BadHttpRequestException("The body cannot be read: one of its chunks is malformed.", exception);
        }
        catch
        {
            body.Dispose();
            throw;
        }
    }

    public bool TryReserve(int bytes, int held)
    {
        long reserved = Interlocked.Add(ref _reserved, bytes);
        if (reserved <= maxTotalBytes || held + bytes <= SmallSize)
        {
            return true;
        }

        Release(bytes);
        return false;
    }

    public void Release(int bytes) => Interlocked.Add(ref _reserved, -bytes);

    /// <summary>
    /// Records that a body buffer has been discarded, and forces a garbage collection once the discarded large buffers
    /// add up to a quarter of the budget. The garbage collector would otherwise let several times the budget
    /// accumulate.
    /// </summary>
    public void Drop(int bytes)
    {
        if (bytes < LargeSize || Interlocked.Add(ref _dropped, bytes) < maxTotalBytes / 4) return;
        Interlocked.Exchange(ref _dropped, 0);
        GC.Collect();
    }

    private static bool IsPlain(StringValues encoding) =>
        encoding.All(each => each is null or "" || each.Equals("identity", StringComparison.OrdinalIgnoreCase));

    private static void CancelRead(object? input)
    {
        try
        {
            ((PipeReader)input!).CancelPendingRead();
        }
        catch (Exception)
        {
            // The request has just completed, and Kestrel throws to say so. Ignore the exception, because it would
            // terminate the process from a timer callback.
        }
    }

    private async ValueTask FillAsync(HttpContext context, RequestBody body)
    {
        PipeReader input = context.Request.BodyReader;
        long began = time.GetTimestamp();
        ITimer? timer = null; // Created on demand: most bodies arrive together with their headers and need no timeout.
        try
        {
            ReadResult read;
            do
            {
                ValueTask<ReadResult> next = input.ReadAsync(context.RequestAborted);
                if (!next.IsCompleted)
                {
                    timer ??= time.CreateTimer(CancelRead, input, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                    TimeSpan left = TransferTime.Of(body.Bytes.Length) - time.GetElapsedTime(began);
                    timer.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
                }

                read = await next;
                if (read.IsCanceled) throw new BadHttpRequestException("The body arrived too slowly.", 408);
                Take(read.Buffer, context.Request, body);
                input.AdvanceTo(read.Buffer.End);
            }
            while (!read.IsCompleted);
        }
        finally
        {
            // Wait for any running timer callback, which could otherwise cancel a read of the next request on this
            // connection.
            if (timer is not null) await timer.DisposeAsync();
        }
    }

    private void Take(ReadOnlySequence<byte> bytes, HttpRequest request, RequestBody body)
    {
        while (!bytes.IsEmpty)
        {
            if (body.Free.IsEmpty) Grow(request, body);
            ReadOnlySequence<byte> next = bytes.Slice(0, Math.Min(bytes.Length, body.Free.Length));
            next.CopyTo(body.Free.Span);
            body.Advance((int)next.Length);
            bytes = bytes.Slice(next.End);
        }
    }

    /// <summary>
    /// Enlarges a full body buffer so that it can hold at least one more byte. Throws if that exceeds the size limit or
    /// the memory budget.
    /// </summary>
    private void Grow(HttpRequest request, RequestBody body)
    {
        int length = body.Bytes.Length;
        if (length == maxBytes) throw TooLarge();

        // Double the buffer, but do not exceed the request's Content-Length or the size limit.
        long end = Math.Min(request.ContentLength ?? maxBytes, maxBytes);
        int size = (int)Math.Min(Math.Max(FirstSize, 2L * length), Math.Max(end, length + 1));
        if (!body.TryGrow(size))
        {
            throw new BadHttpRequestException(
                "The node is busy with other large requests; send it again.", StatusCodes.Status503ServiceUnavailable);
        }
    }

    private BadHttpRequestException TooLarge() =>
        new($"A body has at most {maxBytes} bytes.", StatusCodes.Status413PayloadTooLarge);
}
