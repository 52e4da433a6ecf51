using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Pinyon.Server.Http.Transport;
using Pinyon.Values;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Writes a large value to the body of one response. The socket takes what it can from the value's own memory. The rest
/// is copied in chunks, each only after the client has accepted the previous one.
/// </summary>
/// <param name="response">The response, which has all its headers.</param>
/// <param name="entry">The entry whose value is written.</param>
/// <param name="chunkSize">The bytes that are copied before each flush.</param>
internal sealed class ValueBodyWriter(HttpResponse response, CacheEntry entry, int chunkSize)
{
    /// <summary>The size of a chunk that needs little memory, even in thousands of responses.</summary>
    public const int SmallChunkSize = 16 << 10;

    /// <summary>The most bytes for one system call, during which nobody can take the value's pin back.</summary>
    private const int MaxSentBytes = 1 << 20;

    private readonly PipeWriter _writer = response.BodyWriter;
    private long _offset;

    /// <summary>Returns the socket that can send an entry's value without a copy, or null.</summary>
    public static SocketPipeWriter? FindSocket(HttpContext context, in CacheEntry entry) =>
        IsLocal(entry) ? IoThreadConnection.OfPlainRequest(context)?.Writer : null;

    /// <summary>Writes a prefix, and the first <paramref name="length"/> bytes of the value.</summary>
    public async Task WriteAsync(
        ReadOnlyMemory<byte> prefix, long length, SocketPipeWriter? socket, CancellationToken cancellationToken)
    {
        // Until the response starts, a failure of the value's owner can still be reported with a status.
        if (IsLocal(entry)) await response.StartAsync(cancellationToken);
        if (!prefix.IsEmpty) _writer.Write(prefix.Span);

        // An I/O thread delays this flush, so the head shares a system call with the first bytes of the value.
        if (socket is not null) await _writer.FlushAsync(cancellationToken);
        while (_offset < length)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (socket is not null && TrySend(socket, (int)Math.Min(length - _offset, MaxSentBytes))) continue;

            // Kestrel copies again what is written before the response has started, and only a file's head is at hand.
            int size = (int)Math.Min(_offset == 0 ? SmallChunkSize : chunkSize, length - _offset);
            for (Memory<byte> free = _writer.GetMemory(size)[..size]; !free.IsEmpty;)
            {
                free = free[await ReadAsync(free, cancellationToken)..];
            }

            _writer.Advance(size);
            if (_offset == length) break;

            // The request's token is cancelled only later, and further chunks could start loads meanwhile.
            FlushResult flush = await _writer.FlushAsync(cancellationToken);
            if (flush.IsCompleted) throw new ConnectionAbortedException();
        }
    }

    /// <summary>Writes a prefix, and the value as the contents of a JSON string.</summary>
    public async Task WriteEscapedAsync(ReadOnlyMemory<byte> prefix, CancellationToken cancellationToken)
    {
        byte[] buffer = BytePool.Shared.Rent(chunkSize);
        try
        {
            // The number of bytes at the start of the buffer that were carried over from the previous chunk, because
            // they begin an incomplete UTF-8 character.
            int carriedBytes = 0;
            while (_offset < entry.Length)
            {
                int count = await ReadAsync(buffer.AsMemory(carriedBytes, chunkSize - carriedBytes), cancellationToken);
                Span<byte> text = buffer.AsSpan(0, carriedBytes + count);
                carriedBytes = _offset < entry.Length ? JsonStringEncoder.GetIncompleteCharacterLength(text) : 0;

                // Nothing is written before the first chunk has been checked, so that its error gets a response.
                JsonStringEncoder.ThrowIfBinary(text[..^carriedBytes]);
                if (_offset == count) _writer.Write(prefix.Span);
                JsonStringEncoder.Escape(text[..^carriedBytes], _writer);
                text[^carriedBytes..].CopyTo(buffer);
                await _writer.FlushAsync(cancellationToken);
            }
        }
        finally
        {
            BytePool.Shared.Return(buffer);
        }
    }

    private static bool IsLocal(in CacheEntry entry) => entry.Stream is null or ValueStream { IsInStore: true };

    private bool TrySend(SocketPipeWriter socket, int maxBytes)
    {
        int count = entry.Stream is ValueStream stream
            ? stream.SendTo(socket, maxBytes)
            : socket.Send(new ReadOnlySequence<byte>(entry.Bytes.Slice((int)_offset, maxBytes)));
        if (count == 0) return false;

        socket.ReportSent(_writer, count);
        _offset += count;
        return true;
    }

    private async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        int count = entry.Stream is { } stream ? await stream.ReadAsync(buffer, cancellationToken) : Copy(buffer.Span);
        _offset += count;
        return count;
    }

    private int Copy(Span<byte> buffer)
    {
        ReadOnlySpan<byte> rest = entry.Bytes.Span[(int)_offset..];
        int count = Math.Min(rest.Length, buffer.Length);
        rest[..count].CopyTo(buffer);
        return count;
    }
}
