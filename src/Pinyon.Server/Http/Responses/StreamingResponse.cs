using System.Buffers;
using System.IO.Pipelines;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Sends values and JSON to HTTP clients in bounded memory. A value of up to 256 KB goes out in one write if its memory
/// can be reserved. Any other value is streamed in chunks, each only after the client has accepted the previous one.
/// </summary>
/// <remarks>
/// A slow client is disconnected only while other requests wait for memory. <see cref="WriteTimeoutPipe"/> disconnects
/// a client that has stopped reading.
/// </remarks>
/// <param name="time">The clock for the <see cref="TransferTimeout"/>.</param>
/// <param name="requestMemory">The budget of which the memory for large writes is a part, or null.</param>
internal sealed class StreamingResponse(TimeProvider time, MemoryBudget? requestMemory = null)
{
    /// <summary>The bytes that a response may write at once without a reservation.</summary>
    private const int ChunkSize = MemoryBudget.MaxUncountedBytes;

    /// <summary>Writes above <see cref="ChunkSize"/> may use one part in this many of the request memory.</summary>
    private const int WriteMemoryDivisor = 8;

    /// <summary>
    /// The maximum number of concurrent responses that use large chunks and an enlarged socket send buffer. Unread data
    /// stays in the kernel's buffers, so thousands of slow clients could otherwise exhaust the kernel's socket memory
    /// and stall every connection.
    /// </summary>
    private const int MaxLargeBufferResponses = 128;

    /// <summary>The length of the longest escaped value that is sent in one write.</summary>
    private const int MaxEscapedLength = 2 * ValueBuffer.MaxValueLength;

    private const int SmallChunkSize = 16 << 10;
    private const int LargeSendBuffer = 256 << 10;

    private const string JsonContentType = "application/json; charset=utf-8";

    /// <summary>The JSON that a connection may buffer without a reservation or a timeout, in bytes.</summary>
    private const int JsonChunkSize = 32 << 10;

    private static readonly TimeSpan ContentionCheckInterval = TimeSpan.FromSeconds(1);

    private static readonly JsonWriterOptions JsonOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    // No response waits for this budget, so slow readers that hold it only make the other responses use small writes.
    private readonly MemoryBudget _largeWrites =
        new((requestMemory?.MaxBytes ?? 0) / WriteMemoryDivisor, time, requestMemory);

    private int _activeResponses;

    /// <summary>Creates the buffer into which one response's value is read. The caller must dispose it.</summary>
    public ValueBuffer CreateBuffer() => new(_largeWrites);

    /// <summary>
    /// Sends a value as the response body, and sets Content-Length if the length is known. The caller must have set all
    /// other headers.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="entry">The entry whose value is sent. The caller disposes its stream.</param>
    /// <param name="buffer">The response's buffer, which may contain the entry's bytes.</param>
    /// <param name="framing">What surrounds the value, and whether it is escaped.</param>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    /// <exception cref="Api.ApiException">A value to escape is not UTF-8. The response may have started.</exception>
    public Task SendAsync(HttpContext context, in CacheEntry entry, ValueBuffer buffer, ValueFraming framing) =>
        SendAsync(context, entry, entry.Length, buffer, framing);

    /// <summary>
    /// Sends the next <paramref name="length"/> bytes of <paramref name="value"/> as the response body. The caller must
    /// have set all headers except Content-Length, and disposes the stream.
    /// </summary>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    public async Task SendAsync(HttpContext context, Stream value, long length)
    {
        using ValueBuffer buffer = CreateBuffer();
        await SendAsync(context, new CacheEntry { Stream = value }, length, buffer, ValueFraming.None);
    }

    /// <summary>Sends bytes that all clients share, always in chunks.</summary>
    public async Task SendSharedAsync(HttpContext context, ReadOnlyMemory<byte> bytes)
    {
        using var buffer = new ValueBuffer();
        await StreamAsync(context, new CacheEntry { Bytes = bytes }, bytes.Length, buffer, ValueFraming.None);
    }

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
        HttpContext context, in CacheEntry entry, long length, ValueBuffer buffer, ValueFraming framing)
    {
        if (framing.IsEscaped && IoThreadLimits.MustLeaveToParse(length))
        {
            return SendOnThreadPoolAsync(context, entry, length, buffer, framing);
        }

        bool fits = length <= ValueBuffer.MaxValueLength && buffer.TryReserve((int)length);
        if (fits && entry.Stream is null)
        {
            long encodedLength = framing.GetEncodedLength(entry.Bytes.Span);
            if (encodedLength <= MaxEscapedLength && buffer.TryReserve((int)encodedLength))
            {
                return framing.WriteAsync(context.Response, entry.Bytes, encodedLength, buffer);
            }
        }
        else if (fits && !HttpMethods.IsHead(context.Request.Method))
        {
            return ReadAndSendAsync(context, entry.Stream!, (int)length, buffer, framing);
        }

        return StreamAsync(context, entry, length, buffer, framing);
    }

    private async Task SendOnThreadPoolAsync(
        HttpContext context, CacheEntry entry, long length, ValueBuffer buffer, ValueFraming framing)
    {
        await IoThread.LeaveAsync();
        await SendAsync(context, entry, length, buffer, framing);
    }

    private async Task ReadAndSendAsync(
        HttpContext context, Stream value, int length, ValueBuffer buffer, ValueFraming framing)
    {
        Memory<byte> bytes = buffer.Rent(length).AsMemory(0, length);
        await value.ReadExactlyAsync(bytes, context.RequestAborted);
        await value.DisposeAsync(); // A slow client must not keep the value pinned.
        await SendAsync(context, new CacheEntry { Bytes = bytes }, length, buffer, framing);
    }

    private async Task StreamAsync(
        HttpContext context, CacheEntry entry, long length, ValueBuffer buffer, ValueFraming framing)
    {
        // Set Content-Length only if the value is sent unescaped. The length after JSON escaping is not known in
        // advance, so such a response uses chunked transfer encoding.
        if (!framing.IsEscaped) context.Response.ContentLength = framing.Length + length;
        if (HttpMethods.IsHead(context.Request.Method)) return;

        // The socket of a fast client can accept every chunk at once.
        if (IoThreadLimits.MustLeaveToCopy(length)) await IoThread.LeaveAsync();
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        using ITimer overdue =
            time.CreateTimer(CancelIfLoadsWait, linked, TransferTimeout.ForSize(length), ContentionCheckInterval);
        int activeResponses = Interlocked.Increment(ref _activeResponses);
        bool usesLargeBuffers = activeResponses <= MaxLargeBufferResponses && length > SmallChunkSize;
        try
        {
            if (usesLargeBuffers) ConnectionLimitSetup.SetSendBuffer(context, LargeSendBuffer);
            int chunkSize = usesLargeBuffers ? ChunkSize : SmallChunkSize;
            PipeWriter writer = context.Response.BodyWriter;
            if (framing.IsEscaped)
            {
                await WriteEscapedAsync(writer, framing.Prefix, entry, chunkSize, linked.Token);
            }
            else
            {
                if (usesLargeBuffers && buffer.TryReserve(LargeSendBuffer)) chunkSize = LargeSendBuffer;
                writer.Write(framing.Prefix.Span);
                await WriteBytesAsync(writer, entry, length, chunkSize, linked.Token);
            }

            writer.Write(framing.Suffix.Span);
            await writer.FlushAsync(linked.Token);
        }
        catch (OperationCanceledException) when (IsEvicted(context, linked))
        {
            AbortEvicted(context);
        }
        finally
        {
            Interlocked.Decrement(ref _activeResponses);
            if (usesLargeBuffers)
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

    private static async Task WriteBytesAsync(
        PipeWriter writer, CacheEntry entry, long length, int chunkSize, CancellationToken cancellationToken)
    {
        // The first chunk is short, because Kestrel copies again what is written before the response has started.
        long flushAt = SmallChunkSize;
        for (long offset = 0; offset < length;)
        {
            // A longer buffer would come from a shared pool that retains many of them.
            int size = (int)Math.Min(ChunkSize, Math.Min(flushAt, length) - offset);
            for (Memory<byte> free = writer.GetMemory(size)[..size]; !free.IsEmpty;)
            {
                free = free[await ReadAsync(entry, offset + size - free.Length, free, cancellationToken)..];
            }

            writer.Advance(size);
            offset += size;
            if (offset < flushAt) continue;
            await writer.FlushAsync(cancellationToken);
            flushAt += chunkSize;
        }
    }

    private static async Task WriteEscapedAsync(
        PipeWriter writer,
        ReadOnlyMemory<byte> prefix,
        CacheEntry entry,
        int chunkSize,
        CancellationToken cancellationToken)
    {
        byte[] buffer = BytePool.Shared.Rent(chunkSize);
        try
        {
            // The number of bytes at the start of the buffer that were carried over from the previous chunk, because
            // they begin an incomplete UTF-8 character.
            int carriedBytes = 0;
            for (long offset = 0; offset < entry.Length;)
            {
                int count = await ReadAsync(
                    entry, offset, buffer.AsMemory(carriedBytes, chunkSize - carriedBytes), cancellationToken);
                offset += count;
                Span<byte> text = buffer.AsSpan(0, carriedBytes + count);
                carriedBytes = offset < entry.Length ? JsonStringEncoder.GetIncompleteCharacterLength(text) : 0;

                // Nothing is written before the first chunk has been checked, so that its error gets a response.
                JsonStringEncoder.ThrowIfBinary(text[..^carriedBytes]);
                if (offset == count) writer.Write(prefix.Span);
                JsonStringEncoder.Escape(text[..^carriedBytes], writer);
                text[^carriedBytes..].CopyTo(buffer);
                await writer.FlushAsync(cancellationToken);
            }
        }
        finally
        {
            BytePool.Shared.Return(buffer);
        }
    }

    private static ValueTask<int> ReadAsync(
        in CacheEntry entry, long offset, Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (entry.Stream is not null) return entry.Stream.ReadAsync(buffer, cancellationToken);

        ReadOnlyMemory<byte> rest = entry.Bytes[(int)offset..];
        int count = Math.Min(rest.Length, buffer.Length);
        rest[..count].CopyTo(buffer);
        return new(count);
    }
}
