using System.Buffers;
using System.IO.Pipelines;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Streams a large value to an HTTP client in chunks. Each chunk is sent only after the client has accepted the
/// previous one, so the value is never copied into memory as a whole.
/// </summary>
/// <param name="time">The clock for the timeout that disconnects slow clients.</param>
internal sealed class StreamingResponse(TimeProvider time)
{
    /// <summary>
    /// The size of the chunks in which a large value is streamed, in bytes. A value up to this size is sent in a single
    /// write instead.
    /// </summary>
    public const int ChunkSize = 64 << 10;

    /// <summary>
    /// The maximum number of concurrent responses that use large chunks and an enlarged socket send buffer. Unread data
    /// stays in the kernel's buffers, so thousands of slow clients could otherwise exhaust the kernel's socket memory
    /// and stall every connection.
    /// </summary>
    private const int MaxLargeBufferResponses = 128;

    private const int SmallChunkSize = 16 << 10;
    private const int LargeSendBuffer = 256 << 10;

    private const string JsonContentType = "application/json; charset=utf-8";

    /// <summary>The JSON that a connection may buffer without a reservation or a timeout, in bytes.</summary>
    private const int JsonChunkSize = 32 << 10;

    private static readonly JsonWriterOptions JsonOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    private int _activeResponses;

    /// <summary>
    /// Streams a value as the response body, and sets Content-Length if the length is known. The caller must have set
    /// all other headers.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="entry">
    /// The entry whose value is sent. Its stream is read to the end, and the caller disposes it.
    /// </param>
    /// <param name="prefix">The bytes to write before the value.</param>
    /// <param name="suffix">The bytes to write after the value.</param>
    /// <param name="escapeAsJson">True to escape the value as the contents of a JSON string.</param>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    /// <exception cref="Api.ApiException">A value to escape is not UTF-8. The response may have started.</exception>
    public Task SendAsync(
        HttpContext context,
        CacheEntry entry,
        ReadOnlyMemory<byte> prefix,
        ReadOnlyMemory<byte> suffix,
        bool escapeAsJson) =>
        SendAsync(context, entry, entry.Length, prefix, suffix, escapeAsJson);

    /// <summary>
    /// Sends the next <paramref name="length"/> bytes of <paramref name="value"/> as the response body. The caller must
    /// have set all headers except Content-Length, and disposes the stream.
    /// </summary>
    /// <exception cref="IOException">The rest of the value could not be read from its owner.</exception>
    public Task SendAsync(HttpContext context, Stream value, long length) => SendAsync(
        context, new CacheEntry { Stream = value }, length, prefix: default, suffix: default, escapeAsJson: false);

    /// <summary>
    /// Sends a large JSON response as it is serialized. Disconnects a client that reads too slowly, or that stalls
    /// while other requests wait for <paramref name="memory"/>.
    /// </summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="body">The object to serialize.</param>
    /// <param name="type">The object's JSON metadata.</param>
    /// <param name="bytes">The approximate size of the response, which determines the timeout.</param>
    /// <param name="memory">The memory that the response holds until it has been sent.</param>
    public Task SendJsonAsync<T>(HttpContext context, T body, JsonTypeInfo<T> type, long bytes, BatchReservation memory)
    {
        context.Response.ContentType = JsonContentType;
        return SendReservedAsync(context, bytes, memory, async cancellationToken =>
        {
            await using var output = new ProgressReportingStream(context.Response.Body, memory);
            await JsonSerializer.SerializeAsync(output, body, type, cancellationToken);
            context.Response.BodyWriter.Write("\n"u8);
        });
    }

    /// <summary>Sends JSON as it is written, with the limits of <see cref="SendJsonAsync"/>.</summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="write">Writes the JSON, and yields the number of each item wherever the writing can pause.</param>
    /// <param name="bytes">The approximate size of the response, which determines the timeout.</param>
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
            await SendReservedAsync(context, bytes, memory, async cancellationToken =>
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

        return SendReservedAsync(context, length, memory, async cancellationToken =>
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
        HttpContext context, long bytes, BatchReservation memory, Func<CancellationToken, Task> writeBody)
    {
        using var timeout = new CancellationTokenSource(TransferTimeout.ForSize(bytes), time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, context.RequestAborted);
        try
        {
            await context.Response.StartAsync(linked.Token);
            memory.BeginSending(() => CancelUnlessDisposed(timeout));
            await writeBody(linked.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            context.Abort();
        }
    }

    private async Task SendAsync(
        HttpContext context,
        CacheEntry entry,
        long length,
        ReadOnlyMemory<byte> prefix,
        ReadOnlyMemory<byte> suffix,
        bool escapeAsJson)
    {
        // Set Content-Length only if the value is sent unescaped. The length after JSON escaping is not known in
        // advance, so such a response uses chunked transfer encoding.
        if (!escapeAsJson) context.Response.ContentLength = prefix.Length + length + suffix.Length;
        if (HttpMethods.IsHead(context.Request.Method)) return;

        using var timeout = new CancellationTokenSource(TransferTimeout.ForSize(length), time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, context.RequestAborted);
        int activeResponses = Interlocked.Increment(ref _activeResponses);
        bool usesLargeBuffers = activeResponses <= MaxLargeBufferResponses && length > SmallChunkSize;
        try
        {
            if (usesLargeBuffers) ConnectionLimitSetup.SetSendBuffer(context, LargeSendBuffer);
            int chunkSize = usesLargeBuffers ? ChunkSize : SmallChunkSize;
            PipeWriter writer = context.Response.BodyWriter;
            if (escapeAsJson)
            {
                await WriteEscapedAsync(writer, prefix, entry, chunkSize, linked.Token);
            }
            else
            {
                writer.Write(prefix.Span);
                await WriteBytesAsync(writer, entry, length, chunkSize, linked.Token);
            }

            writer.Write(suffix.Span);
            await writer.FlushAsync(linked.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            context.Abort(); // The client is reading too slowly.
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

    private static void CancelUnlessDisposed(CancellationTokenSource timeout)
    {
        try
        {
            timeout.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The response has just been completed.
        }
    }

    private static async Task WriteBytesAsync(
        PipeWriter writer, CacheEntry entry, long length, int chunkSize, CancellationToken cancellationToken)
    {
        for (long offset = 0; offset < length;)
        {
            int size = (int)Math.Min(chunkSize, length - offset);
            int count = await ReadAsync(entry, offset, writer.GetMemory(size)[..size], cancellationToken);
            writer.Advance(count);
            await writer.FlushAsync(cancellationToken);
            offset += count;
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
