using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Primitives;
using Pinyon.Configuration;
using Pinyon.Operations;
using Pinyon.Server.Http.Transport;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Reads HTTP request bodies into memory. Enforces a size limit and an upload timeout per body, and a memory budget for
/// all in-flight bodies together.
/// </summary>
/// <remarks>
/// A buffer grows to at most eight times the bytes that have arrived, whatever Content-Length says, so ten thousand
/// clients that announce 64 MB and send ten bytes occupy only ten thousand small buffers. Small bodies count towards
/// the budget but are always accepted, so that a few large, slow uploads cannot block all other requests. The upload
/// timeout is used instead of Kestrel's minimum request body rate; see docs/internals/decisions.md#kestrel-limits.
/// </remarks>
internal sealed class RequestBodyReader(
    int maxBytes, long maxTotalBytes, TimeProvider time, MemoryBudget? parent = null)
{
    // The budget has two halves. A body first grows within the first half, without waiting. If that half is used up,
    // the body waits in a queue to reserve its whole length in the second half, and TCP flow control pauses the client.
    // A body in the second half never waits again, so partly received bodies cannot deadlock. A body that is larger
    // than the second half uses it alone.

    /// <summary>How long a request waits for memory before it fails with 503.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How long a body may arrive in the store, where other transfers may be waiting for its memory.</summary>
    public static readonly TimeSpan MaxTimeInStore = TimeSpan.FromMilliseconds(500);

    private const int InitialBufferSize = 4 << 10;

    /// <summary>The most memory that a growing body reserves for each byte that has arrived.</summary>
    private const int MaxGrowthFactor = 8;

    /// <summary>
    /// A request body of up to this many bytes is always accepted, even when the memory budget for all bodies is
    /// exhausted.
    /// </summary>
    private const int AlwaysAcceptedBytes = 16 << 10;

    /// <summary>
    /// Only new body buffers of at least this many bytes can trigger a forced garbage collection. At this size
    /// the collection is relatively cheap: it takes less time than receiving the body did.
    /// </summary>
    private const int LargeBufferSize = 8 << 20;

    private readonly MemoryBudget _wholeBodies = new(maxTotalBytes / 2, time, parent);
    private readonly MemoryBudget _growingBodies = new(maxTotalBytes / 2, time, parent);
    private long _allocatedBytes;

    /// <summary>The size limit for all bodies, in bytes.</summary>
    public int MaxBytes => maxBytes;

    /// <summary>The memory that is currently reserved for in-flight request bodies, in bytes.</summary>
    public long ReservedBytes => _growingBodies.UsedBytes + _wholeBodies.UsedBytes;

    /// <summary>Creates the error for a request that has waited too long for memory.</summary>
    public static BadHttpRequestException Busy() =>
        new("The node is busy with other large requests; send it again.", StatusCodes.Status503ServiceUnavailable);

    /// <summary>
    /// Reads the whole request body into memory. Then marks the connection as active, so that it is not closed to admit
    /// a new connection while the request is processed.
    /// </summary>
    /// <param name="context">The HTTP request.</param>
    /// <param name="operationMaxBytes">A size limit that applies in addition to the limit for all bodies.</param>
    /// <exception cref="BadHttpRequestException">
    /// The body is too large, arrives too slowly, finds no memory in time, is compressed, or has
    /// malformed chunks.
    /// </exception>
    public ValueTask<RequestBody> ReadAsync(HttpContext context, int operationMaxBytes = int.MaxValue) =>
        ReadUpToAsync(context, Math.Min(maxBytes, operationMaxBytes), yieldsWhenStalled: false);

    /// <summary>Reads a body like <see cref="ReadAsync"/>, for a protocol that adds framing to a value.</summary>
    /// <param name="context">The HTTP request.</param>
    /// <param name="limit">The size limit, which replaces <see cref="MaxBytes"/>.</param>
    /// <param name="yieldsWhenStalled">
    /// True to time out early if the client stalls while other bodies wait for its memory. The timeout can fire late,
    /// so this is safe only if no later request uses the same body reader.
    /// </param>
    /// <param name="tryReserveValue">See <see cref="RequestBody.TryReserveValue"/>.</param>
    public async ValueTask<RequestBody> ReadUpToAsync(
        HttpContext context, int limit, bool yieldsWhenStalled, Func<int, UncommittedValue?>? tryReserveValue = null)
    {
        HttpRequest request = context.Request;
        if (request.ContentLength > limit)
        {
            throw TooLarge(limit);
        }

        if (request.Headers.ContentEncoding is { Count: > 0 } encoding && !IsIdentityEncoding(encoding))
        {
            throw new BadHttpRequestException(
                $"The body's encoding is {encoding}; send it without one.", StatusCodes.Status415UnsupportedMediaType);
        }

        var body = new RequestBody(this, limit) { TryReserveValue = tryReserveValue };
        try
        {
            await FillAsync(context, body, yieldsWhenStalled);
            var permit = context.Features.Get<ClientConnectionLimiter.Permit>();
            permit?.MarkActive();
            permit?.BodyBytes = body.Length;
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

    public bool TryReserve(int bytes, int alreadyReserved)
    {
        if (alreadyReserved + bytes > AlwaysAcceptedBytes) return _growingBodies.TryReserve(bytes);
        _growingBodies.Reserve(bytes);
        return true;
    }

    public void Release(int bytes) => _growingBodies.Release(bytes);

    /// <summary>
    /// Rents a body's buffer. Forces a garbage collection once the large buffers that the pool could not supply add up
    /// to a quarter of the memory budget for request bodies. Otherwise, unused buffers of other sizes could take
    /// several times that budget.
    /// </summary>
    public byte[] Rent(int size)
    {
        int length = ByteArrays.RoundUp(size);
        if (length < LargeBufferSize) return ByteArrays.Rent(length);

        long allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        byte[] buffer = ByteArrays.Rent(length);
        bool isNew = GC.GetAllocatedBytesForCurrentThread() - allocatedBefore >= length;
        if (isNew && Interlocked.Add(ref _allocatedBytes, length) >= maxTotalBytes / 4)
        {
            Interlocked.Exchange(ref _allocatedBytes, 0);
            ThreadPool.UnsafeQueueUserWorkItem(static _ => GC.Collect(), state: null);
        }

        return buffer;
    }

    /// <summary>Cancels the pending or next read of a request's <see cref="PipeReader"/>. Never throws.</summary>
    public static void CancelRead(object? input)
    {
        try
        {
            ((PipeReader)input!).CancelPendingRead();
        }
        catch (Exception)
        {
            // Ignore the exception, which Kestrel throws if the request has just completed. This method runs in a timer
            // callback, where an unhandled exception would terminate the process.
        }
    }

    private static bool IsIdentityEncoding(StringValues encoding) =>
        encoding.All(each => each is null or "" || each.Equals("identity", StringComparison.OrdinalIgnoreCase));

    private static void MarkStalled(RequestBody body, PipeReader input) =>
        body.Reservation?.MarkStalled(() => CancelRead(input));

    private async ValueTask FillAsync(HttpContext context, RequestBody body, bool yieldsWhenStalled)
    {
        PipeReader input = context.Request.BodyReader;
        long? length = context.Request.ContentLength;
        SocketPipeReader? socket =
            length > MemoryBudget.MaxUncountedBytes ? IoThreadConnection.OfPlainRequest(context)?.Reader : null;
        long startTimestamp = time.GetTimestamp();
        ITimer? timer = null; // Created on demand: most bodies arrive together with their headers and need no timeout.
        try
        {
            ReadResult read;
            do
            {
                // 1. Wait for bytes. The socket receives them into the body, if that has free space.
                socket?.Destination = body.Free;
                ValueTask<ReadResult> next = input.ReadAsync(context.RequestAborted);
                if (!next.IsCompleted)
                {
                    timer ??= time.CreateTimer(CancelRead, input, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                    TimeSpan timeout = body.Value is null ? TransferTimeout.ForSize(body.Length) : MaxTimeInStore;
                    TimeSpan remaining = timeout - time.GetElapsedTime(startTimestamp);
                    timer.Change(remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
                    if (yieldsWhenStalled) MarkStalled(body, input);
                }

                read = await next;
                try
                {
                    // 2. A slow body first leaves the store, and later fails.
                    if (yieldsWhenStalled) body.Reservation?.MarkProgressing();
                    if (read.IsCanceled && (yieldsWhenStalled || IsOverdue(body, startTimestamp))) throw TooSlow();
                    ReadOnlySequence<byte> rest = read.Buffer;
                    if (socket is { IsInDestination: true })
                    {
                        body.Advance((int)rest.Length);
                        rest = default;
                    }

                    if (read.IsCanceled) body.LeaveStore();

                    // 3. Copy the bytes that are not in the body yet, and enlarge the body for them.
                    for (; !rest.IsEmpty; rest = body.Append(rest))
                    {
                        if (!body.IsFull) continue;
                        if (timer is not null && time.GetElapsedTime(startTimestamp) >= MaxTimeInStore)
                        {
                            body.TryReserveValue = null;
                        }

                        int size = GetNextSize(length, body, unreadBytes: rest.Length + (socket?.Available ?? 0));
                        if (body.TryGrow(size, CountBytes(size, length))) continue;

                        // The wait for memory does not count towards the client's upload timeout.
                        timer?.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                        long waitTimestamp = time.GetTimestamp();
                        await ReserveWholeBodyAsync(context, body, size);
                        startTimestamp += time.GetTimestamp() - waitTimestamp;
                    }
                }
                finally
                {
                    // End the read after an error too. Otherwise Kestrel cannot discard the rest of the body, and
                    // resets the connection while the client may still be sending.
                    input.AdvanceTo(read.Buffer.End);
                }
            }
            while (!read.IsCompleted);
        }
        finally
        {
            socket?.Destination = default;

            // Dispose the timer, and wait for its callback if that is running. A late callback could otherwise cancel a
            // read of the next request on this connection.
            if (timer is not null) await timer.DisposeAsync();
        }
    }

    private bool IsOverdue(RequestBody body, long startTimestamp) =>
        time.GetElapsedTime(startTimestamp) >= TransferTimeout.ForSize(body.Length);

    /// <summary>
    /// Returns the size to which a full body buffer grows, so that it can hold at least one more byte. Throws if that
    /// exceeds the size limit.
    /// </summary>
    private static int GetNextSize(long? contentLength, RequestBody body, long unreadBytes)
    {
        int length = body.Length;
        if (length == body.MaxBytes) throw TooLarge(body.MaxBytes);
        if (contentLength is not { } wholeLength || wholeLength <= length)
        {
            return (int)Math.Min(Math.Max(InitialBufferSize, 2L * length), body.MaxBytes);
        }

        // Step back from the whole length, so that the last step is the largest, and the fewest bytes are copied again.
        long allowedBytes = Math.Max(InitialBufferSize, MaxGrowthFactor * (length + unreadBytes));
        int size = (int)wholeLength;
        while (CountBytes(size, wholeLength) is var bytes && bytes > allowedBytes)
        {
            size = ((bytes - 1) / MaxGrowthFactor) + 1;
        }

        return size;
    }

    /// <summary>Returns the memory that a buffer of <paramref name="size"/> bytes counts as.</summary>
    private static int CountBytes(int size, long? contentLength)
    {
        // A medium value is copied into frames for its owner and replica, which no other budget counts.
        bool isMedium = size == contentLength && size > AlwaysAcceptedBytes && size <= MemoryBudget.MaxUncountedBytes;
        return isMedium ? MemoryPlan.CopiesPerValue * size : ByteArrays.RoundUp(size);
    }

    /// <summary>
    /// Waits for memory for the whole body, and enlarges its buffer. A body of unknown length reserves the size limit.
    /// </summary>
    private async ValueTask ReserveWholeBodyAsync(HttpContext context, RequestBody body, int nextSize)
    {
        long? length = context.Request.ContentLength;
        int wholeBytes = CountBytes((int)(length ?? body.MaxBytes), length);
        long countedBytes = Math.Max(wholeBytes, MemoryBudget.MaxUncountedBytes + 1);
        BudgetReservation reservation =
            await _wholeBodies.ReserveAsync(countedBytes, WaitTimeout, context.RequestAborted) ?? throw Busy();
        body.GrowWithin(reservation, Math.Max((int)(length ?? 0), nextSize));
    }

    private static BadHttpRequestException TooSlow() =>
        new("The body arrived too slowly.", StatusCodes.Status408RequestTimeout);

    private static BadHttpRequestException TooLarge(int limit) =>
        new($"A body has at most {limit} bytes.", StatusCodes.Status413PayloadTooLarge);
}
