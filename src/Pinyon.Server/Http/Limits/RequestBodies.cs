using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Primitives;

namespace Pinyon.Server.Http.Limits;

/// <summary>Reads request bodies into memory, with a limit for each and a limit for all of them together.</summary>
/// <remarks>
/// Memory is allocated as bytes arrive, not as a client announces them: ten thousand clients that announce 64 MB and
/// send ten bytes hold ten thousand small buffers. Small bodies are counted but always accepted, so that a few large
/// ones that arrive slowly cannot lock out all others.
/// </remarks>
internal sealed class RequestBodies(int maxBytes, long maxTotalBytes, TimeProvider time)
{
    private const int FirstSize = 4 << 10;

    /// <summary>Bytes that every connection may hold, even when the limit on all bodies is reached.</summary>
    private const int SmallSize = 16 << 10;

    /// <summary>Buffers of this size take longer to fill than a collection of the node's small heap.</summary>
    private const int LargeSize = 8 << 20;

    private long _reserved;
    private long _dropped;

    /// <summary>Bytes of bodies in flight.</summary>
    public long Reserved => Interlocked.Read(ref _reserved);

    /// <summary>Reads the whole body and marks the request as being served.</summary>
    /// <exception cref="BadHttpRequestException">
    /// Too large, too slow, beyond the limit on all bodies, compressed, or in chunks that cannot be read.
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
            // The web server throws it for some malformed chunks, such as a size above 2 GB.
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

    /// <summary>A buffer is garbage now. Left alone, the collector lets several times the limit pile up.</summary>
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
            // The request has just ended, and the web server throws the reason. In a timer that would end the process.
        }
    }

    private async ValueTask FillAsync(HttpContext context, RequestBody body)
    {
        PipeReader input = context.Request.BodyReader;
        long began = time.GetTimestamp();
        ITimer? timer = null;   // most bodies come with their request, and need none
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
                if (read.IsCanceled) throw new BadHttpRequestException("The body came too slowly.", 408);
                Take(read.Buffer, context.Request, body);
                input.AdvanceTo(read.Buffer.End);
            }
            while (!read.IsCompleted);
        }
        finally
        {
            // Waits for a callback that has begun: it would cancel the read of the connection's next request.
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

    /// <summary>Makes room for more; there is at least another byte.</summary>
    private void Grow(HttpRequest request, RequestBody body)
    {
        int length = body.Bytes.Length;
        if (length == maxBytes) throw TooLarge();

        // Double it, but not past the announced length or the limit.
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
