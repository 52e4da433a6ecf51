using System.Buffers;
using System.Buffers.Binary;
using Grpc.Core;
using Pinyon.Peers;

namespace Pinyon.Peering.Bulk;

/// <summary>Buffers an encoded message and sends it, prefixed with its length, as a gRPC stream of chunks.</summary>
/// <param name="maxLength">
/// The maximum message length in bytes. Longer messages cause a <see cref="PeerException"/>.
/// </param>
internal sealed class OutgoingMessage(int maxLength) : IBufferWriter<byte>, IDisposable
{
    /// <summary>
    /// The size in bytes of the largest buffer that is rented from the shared array pool. Larger buffers are allocated
    /// normally, because the pool would retain many of them (see decision record 6).
    /// </summary>
    private const int LargestPooled = 128 << 10;

    /// <summary>
    /// The number of bytes after which the progress timeout applies to sending. A receiver that is still waiting for
    /// its message budget accepts only its 1 MB flow-control window plus socket buffers, so a receiver that has
    /// accepted more has started reading.
    /// </summary>
    private const int MaxUnread = 2 << 20;

    /// <summary>
    /// The number of chunks after which the sender yields its thread. Flow control normally forces such pauses. After
    /// the receiver cancels the call, however, writes are discarded without blocking, and the cancellation itself needs
    /// a free thread.
    /// </summary>
    private const int PiecesAtOnce = 4;

    /// <summary>
    /// Write options that buffer the last chunk, so that it is sent together with the end of the stream.
    /// </summary>
    private static readonly WriteOptions LastPiece = new(WriteFlags.BufferHint);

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
    public async Task SendAsync(IAsyncStreamWriter<Chunk> chunks, ValueStream? value, CallLimits limits)
    {
        _length = _end + (value?.Length ?? 0);
        ThrowIfTooLong(_length - sizeof(uint), maxLength);
        BinaryPrimitives.WriteUInt32LittleEndian(_bytes, (uint)(_length - sizeof(uint)));
        for (int at = 0; at < _end; at += Chunk.MaxData)
        {
            await SendAsync(chunks, _bytes.AsMemory(at, Math.Min(_end - at, Chunk.MaxData)), limits);
        }

        if (value is not null) await SendValueAsync(chunks, value, limits);
        limits.Rest();
    }

    public void Advance(int count) => _end += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        ThrowIfTooLong((long)_end - sizeof(uint) + sizeHint, maxLength);
        int needed = _end + Math.Max(sizeHint, 1);
        if (needed > _bytes.Length)
        {
            byte[] larger = needed <= LargestPooled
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
        if (bytes.Length is > 0 and <= LargestPooled) ArrayPool<byte>.Shared.Return(bytes);
    }

    private async Task SendValueAsync(IAsyncStreamWriter<Chunk> chunks, ValueStream value, CallLimits limits)
    {
        byte[] piece = ArrayPool<byte>.Shared.Rent(Chunk.MaxData);
        try
        {
            for (int pieces = 1; _sent < _length; pieces++)
            {
                int count = (int)Math.Min(_length - _sent, Chunk.MaxData);
                await value.FillAsync(piece.AsMemory(0, count), limits.Token);
                await SendAsync(chunks, piece.AsMemory(0, count), limits);
                if (pieces % PiecesAtOnce == 0) await Task.Yield();
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(piece);
        }
    }

    private async Task SendAsync(IAsyncStreamWriter<Chunk> chunks, ReadOnlyMemory<byte> piece, CallLimits limits)
    {
        if (_sent > MaxUnread) limits.Pace();
        _sent += piece.Length;
        if (_sent == _length) chunks.WriteOptions = LastPiece;
        await chunks.WriteAsync(new Chunk(new ReadOnlySequence<byte>(piece)), limits.Token);
    }
}
