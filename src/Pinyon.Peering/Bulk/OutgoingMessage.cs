using System.Buffers;
using System.Buffers.Binary;
using Grpc.Core;
using Pinyon.Messages;

namespace Pinyon.Peering.Bulk;

/// <summary>Buffers an encoded message and sends it, prefixed with its length, as a gRPC stream of chunks.</summary>
/// <param name="maxLength">
/// The maximum message length in bytes. Longer messages cause a <see cref="PeerException"/>.
/// </param>
internal sealed class OutgoingMessage(int maxLength) : IBufferWriter<byte>, IDisposable
{
    /// <summary>
    /// The size in bytes of the largest buffer that is rented from the shared array pool. Larger buffers are allocated
    /// normally, because the pool would keep many of them in memory after use. See
    /// docs/decisions/0006-message-budget.md.
    /// </summary>
    private const int MaxPooledLength = 128 << 10;

    /// <summary>
    /// The number of bytes that are sent before the sender starts to require a minimum transfer rate. Up to this point
    /// a stall is normal, because the receiver may be waiting for memory before it reads. A waiting receiver accepts
    /// only its 1 MB flow-control window plus socket buffers, so one that has accepted 2 MB has started reading.
    /// </summary>
    private const int MaxUnreadBytes = 2 << 20;

    /// <summary>
    /// The number of chunks that the sender writes before it yields its thread. Once the receiver has cancelled the
    /// call, writes are discarded and never block. Without yielding, the send loop could then occupy the thread that is
    /// needed to process the cancellation.
    /// </summary>
    private const int ChunksPerYield = 4;

    /// <summary>
    /// Write options that buffer the last chunk, so that it is sent together with the end of the stream.
    /// </summary>
    private static readonly WriteOptions LastChunkOptions = new(WriteFlags.BufferHint);

    private byte[] _bytes = [];
    private int _end = sizeof(uint);
    private long _length;
    private long _sent;

    /// <summary>Checks a message's length against the size limit for sending.</summary>
    /// <exception cref="PeerException"><paramref name="length"/> exceeds <paramref name="maxLength"/>.</exception>
    public static void ThrowIfTooLong(long length, int maxLength)
    {
        if (length <= maxLength) return;
        throw new PeerException(
            PeerFailure.TooLarge, $"the message is larger than the sender's limit of {maxLength} bytes");
    }

    /// <summary>
    /// Sends the buffered message in chunks, followed by the contents of <paramref name="value"/> if it is not null.
    /// </summary>
    /// <exception cref="PeerException">The message and the value together exceed the size limit.</exception>
    public async Task SendAsync(IAsyncStreamWriter<Chunk> chunks, ValueStream? value, BulkCallTimeouts timeouts)
    {
        _length = _end + (value?.Length ?? 0);
        ThrowIfTooLong(_length - sizeof(uint), maxLength);
        BinaryPrimitives.WriteUInt32LittleEndian(_bytes, (uint)(_length - sizeof(uint)));
        for (int offset = 0; offset < _end; offset += Chunk.MaxDataLength)
        {
            await SendAsync(chunks, _bytes.AsMemory(offset, Math.Min(_end - offset, Chunk.MaxDataLength)), timeouts);
        }

        if (value is not null) await SendValueAsync(chunks, value, timeouts);
        timeouts.StopProgressTimeout();
    }

    public void Advance(int count) => _end += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        ThrowIfTooLong((long)_end - sizeof(uint) + sizeHint, maxLength);
        int needed = _end + Math.Max(sizeHint, 1);
        if (needed > _bytes.Length)
        {
            byte[] larger = needed <= MaxPooledLength
                ? ArrayPool<byte>.Shared.Rent(needed)
                : GC.AllocateUninitializedArray<byte>(needed);
            _bytes.AsSpan(0, Math.Min(_end, _bytes.Length)).CopyTo(larger);
            Dispose();
            _bytes = larger;
        }

        return _bytes.AsMemory(_end);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public void Dispose()
    {
        byte[] bytes = _bytes;
        _bytes = [];
        if (bytes.Length is > 0 and <= MaxPooledLength) ArrayPool<byte>.Shared.Return(bytes);
    }

    private async Task SendValueAsync(IAsyncStreamWriter<Chunk> chunks, ValueStream value, BulkCallTimeouts timeouts)
    {
        byte[] buffer = ArrayPool<byte>.Shared.Rent(Chunk.MaxDataLength);
        try
        {
            for (int chunkCount = 1; _sent < _length; chunkCount++)
            {
                int count = (int)Math.Min(_length - _sent, Chunk.MaxDataLength);
                await value.FillAsync(buffer.AsMemory(0, count), timeouts.Token);
                await SendAsync(chunks, buffer.AsMemory(0, count), timeouts);
                if (chunkCount % ChunksPerYield == 0) await Task.Yield();
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private async Task SendAsync(
        IAsyncStreamWriter<Chunk> chunks, ReadOnlyMemory<byte> buffer, BulkCallTimeouts timeouts)
    {
        if (_sent > MaxUnreadBytes) timeouts.StartProgressTimeout();
        _sent += buffer.Length;
        if (_sent == _length) chunks.WriteOptions = LastChunkOptions;
        await chunks.WriteAsync(new Chunk(new ReadOnlySequence<byte>(buffer)), timeouts.Token);
    }
}
