using System.Buffers;
using System.IO.Pipelines;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Transport;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Sends values and JSON to HTTP clients in bounded memory. A value of up to 64 KB goes out in one write, and
/// <see cref="ValueBodyWriter"/> writes a longer one.
/// </summary>
/// <remarks>
/// A slow client is disconnected only while other requests wait for memory. <see cref="WriteTimeoutPipe"/> disconnects
/// a client that has stopped reading.
/// </remarks>
/// <param name="time">The clock for the <see cref="TransferTimeout"/>.</param>
internal sealed class StreamingResponse(TimeProvider time)
{
    /// <summary>The bytes that a response may write at once without a reservation.</summary>
    private const int ChunkSize = MemoryBudget.MaxUncountedBytes;

    /// <summary>
    /// The maximum number of concurrent responses that use large chunks and an enlarged socket send buffer. Unread data
    /// stays in the kernel's buffers, so thousands of slow clients could otherwise exhaust the kernel's socket memory
    /// and stall every connection.
    /// </summary>
    private const int MaxLargeBufferResponses = 128;

    private const int SmallChunkSize = ValueBodyWriter.SmallChunkSize;
    private const int LargeSendBuffer = 256 << 10;

    private const string JsonContentType = "application/json; charset=utf-8";

    /// <summary>The JSON that a connection may buffer without a reservation or a timeout, in bytes.</summary>
    private const int JsonChunkSize = 32 << 10;

    private static readonly TimeSpan ContentionCheckInterval = TimeSpan.FromSeconds(1);

    private static readonly JsonWriterOptions JsonOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    private int _activeResponses;

    /// <summary>
    /// Sends a value as the response body, and sets Content-Length if the length is known. The caller must have set all
    /// other headers.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="entry">The entry whose value is sent. The caller disposes its stream.</param>
    /// <param name="buffer">The buffer that may contain the entry's bytes, or null.</param>
    /// <param name="framing">What surrounds the value, and whether it is escaped.</param>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    /// <exception cref="Api.ApiException">A value to escape is not UTF-8. The response may have started.</exception>
    public Task SendAsync(HttpContext context, in CacheEntry entry, ValueBuffer? buffer, ValueFraming framing) =>
        SendAsync(context, entry, entry.Length, buffer, framing);

    /// <summary>
    /// Sends the first <paramref name="length"/> bytes of an entry's value as the response body. The caller must have
    /// set all headers except Content-Length, and disposes the entry's stream.
    /// </summary>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    public Task SendAsync(HttpContext context, in CacheEntry entry, long length) =>
        SendAsync(context, entry, length, buffer: null, ValueFraming.None);

    /// <summary>Sends bytes that all clients share, always in chunks.</summary>
    public Task SendSharedAsync(HttpContext context, ReadOnlyMemory<byte> bytes) =>
        StreamAsync(context, new CacheEntry { Bytes = bytes }, bytes.Length, ValueFraming.None);

    /// <summary>
    /// Sends a large JSON response as it is serialized. Disconnects a client that reads slowly while other
    /// requests wait for <paramref name="memory"/>.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="body">The object to serialize.</param>
    /// <param name="type">The object's JSON metadata.</param>
    /// <param name="memory">The memory that the response holds until it has been sent.</param>
    public Task SendJsonAsync<T>(HttpContext context, T body, JsonTypeInfo<T> type, BatchReservation memory)
    {
        context.Response.ContentType = JsonContentType;
        return SendReservedAsync(context, memory, async cancellationToken =>
        {
            await using var output = new ProgressReportingStream(context.Response.Body, memory);
            await JsonSerializer.SerializeAsync(output, body, type, cancellationToken);
            context.Response.BodyWriter.Write("\n"u8);
        });
    }

    /// <summary>Sends JSON as it is written, with the limits of <see cref="SendJsonAsync"/>.</summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="write">Writes the JSON, and yields the number of each item wherever the writing can pause.</param>
    /// <param name="bytes">The approximate size of the response.</param>
    /// <param name="memory">The memory that the response holds until it has been sent.</param>
    public async Task WriteJsonAsync(
        HttpContext context, Func<Utf8JsonWriter, IEnumerable<int>> write, long bytes, BatchReservation memory)
    {
        if (IoThreadLimits.MustLeaveToParse(bytes)) await IoThread.LeaveAsync();
        context.Response.ContentType = JsonContentType;
        await context.Response.StartAsync(CancellationToken.None);
        PipeWriter output = context.Response.BodyWriter;
        await using var json = new Utf8JsonWriter(output, JsonOptions);
        using IEnumerator<int> items = write(json).GetEnumerator();
        if (WriteChunk() is { } firstBytes)
        {
            await SendReservedAsync(context, memory, async cancellationToken =>
            {
                for (int? written = firstBytes; written is not null; written = WriteChunk())
                {
                    await output.FlushAsync(cancellationToken);
                    memory.OnSent(written.Value);
                }
            });
        }

        // Returns the length of the chunk, or null if it was the last one, which Kestrel sends when the request ends.
        int? WriteChunk()
        {
            long start = json.BytesCommitted;
            bool hasMore = true;
            while (hasMore && json.BytesCommitted + json.BytesPending - start < JsonChunkSize)
            {
                hasMore = items.MoveNext();
            }

            json.Flush();
            if (hasMore) return (int)(json.BytesCommitted - start);
            output.Write("\n"u8);
            return null;
        }
    }

    /// <summary>Sends parts of any size as the response body, with the limits of <see cref="SendJsonAsync"/>.</summary>
    public Task SendPartsAsync(
        HttpContext context, IEnumerable<ReadOnlyMemory<byte>> parts, long length, BatchReservation memory)
    {
        context.Response.ContentLength = length;
        if (HttpMethods.IsHead(context.Request.Method)) return Task.CompletedTask;

        return SendReservedAsync(context, memory, async cancellationToken =>
        {
            PipeWriter writer = context.Response.BodyWriter;
            foreach (ReadOnlyMemory<byte> part in parts)
            {
                for (int offset = 0; offset < part.Length; offset += SmallChunkSize)
                {
                    writer.Write(part.Span.Slice(offset, Math.Min(SmallChunkSize, part.Length - offset)));
                    if (writer.UnflushedBytes < SmallChunkSize) continue;
                    memory.OnSent((int)writer.UnflushedBytes);
                    await writer.FlushAsync(cancellationToken);
                }
            }

            await writer.FlushAsync(cancellationToken);
        });
    }

    private async Task SendReservedAsync(
        HttpContext context, BatchReservation memory, Func<CancellationToken, Task> writeBody)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        try
        {
            await context.Response.StartAsync(linked.Token);
            memory.BeginSending(() => CancelUnlessDisposed(linked), time);
            await writeBody(linked.Token);
        }
        catch (OperationCanceledException) when (IsEvicted(context, linked))
        {
            AbortEvicted(context);
        }
    }

    private Task SendAsync(
        HttpContext context, in CacheEntry entry, long length, ValueBuffer? buffer, ValueFraming framing)
    {
        if (framing.IsEscaped && IoThreadLimits.MustLeaveToParse(length))
        {
            return SendOnThreadPoolAsync(context, entry, length, buffer, framing);
        }

        if (entry.Stream is null && length <= Math.Min(entry.Bytes.Length, ChunkSize))
        {
            ReadOnlyMemory<byte> value = entry.Bytes[..(int)length];
            long encodedLength = framing.GetEncodedLength(value.Span);
            if (encodedLength <= ChunkSize) return framing.WriteAsync(context.Response, value, encodedLength, buffer);
        }

        return StreamAsync(context, entry, length, framing);
    }

    private async Task SendOnThreadPoolAsync(
        HttpContext context, CacheEntry entry, long length, ValueBuffer? buffer, ValueFraming framing)
    {
        await IoThread.LeaveAsync();
        await SendAsync(context, entry, length, buffer, framing);
    }

    private async Task StreamAsync(HttpContext context, CacheEntry entry, long length, ValueFraming framing)
    {
        // Set Content-Length only if the value is sent unescaped. The length after JSON escaping is not known in
        // advance, so such a response uses chunked transfer encoding.
        if (!framing.IsEscaped) context.Response.ContentLength = framing.Length + length;
        if (HttpMethods.IsHead(context.Request.Method)) return;

        // The socket of a fast client can accept every chunk at once.
        SocketPipeWriter? socket = ValueBodyWriter.FindSocket(context, entry);
        if (IoThreadLimits.MustLeaveToTransfer(length, isCopied: socket is null)) await IoThread.LeaveAsync();
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        using ITimer? overdue = entry.Stream is null
            ? time.CreateTimer(CancelIfLoadsWait, linked, TransferTimeout.ForSize(length), ContentionCheckInterval)
            : null;
        bool usesLargeBuffers = Interlocked.Increment(ref _activeResponses) <= MaxLargeBufferResponses;
        bool enlargesSendBuffer = usesLargeBuffers && length > ConnectionLimitSetup.DefaultSendCapacity;
        try
        {
            if (enlargesSendBuffer) ConnectionLimitSetup.SetSendBuffer(context, LargeSendBuffer);
            var body = new ValueBodyWriter(context.Response, entry, usesLargeBuffers ? ChunkSize : SmallChunkSize);
            if (framing.IsEscaped) await body.WriteEscapedAsync(framing.Prefix, linked.Token);
            else await body.WriteAsync(framing.Prefix, length, socket, linked.Token);

            if (!framing.Suffix.IsEmpty) context.Response.BodyWriter.Write(framing.Suffix.Span);
            await context.Response.BodyWriter.FlushAsync(linked.Token);
        }
        catch (OperationCanceledException) when (IsEvicted(context, linked))
        {
            AbortEvicted(context);
        }
        finally
        {
            Interlocked.Decrement(ref _activeResponses);
            if (enlargesSendBuffer)
            {
                ConnectionLimitSetup.SetSendBuffer(context, ConnectionLimitSetup.DefaultSendBufferSize);
            }
        }
    }

    // Returns whether a response was cancelled to free its memory, and not by its client.
    private static bool IsEvicted(HttpContext context, CancellationTokenSource response) =>
        response.IsCancellationRequested && !context.RequestAborted.IsCancellationRequested;

    private static void AbortEvicted(HttpContext context)
    {
        context.Features.Get<AbortedResponseReporter>()?.Report(AbortedResponseReporter.Contended);
        context.Abort();
    }

    // A loaded value can be in the heap. The store and the message budget take their own memory back when they need it.
    private static void CancelIfLoadsWait(object? response)
    {
        if (LoadBufferAllocator.HasWaiters) CancelUnlessDisposed((CancellationTokenSource)response!);
    }

    private static void CancelUnlessDisposed(CancellationTokenSource response)
    {
        try
        {
            response.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The response has just been completed.
        }
    }
}
