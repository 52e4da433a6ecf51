using System.Buffers;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Buffers the bytes received on a peer connection and splits them into frames. A returned message is valid only until
/// more bytes are received.
/// </summary>
internal sealed class FrameReader
{
    // The buffer has three sizes: 16 KB is enough for most connections, 64 KB for most values, and 1 MB for any frame.
    // The 1 MB buffers are pooled, because allocating a few of them triggers a full garbage collection.

    private const int SmallBufferSize = 16 << 10;
    private const int MediumBufferSize = 64 << 10;

    private static readonly ArrayPool<byte> LargeBufferPool =
        ArrayPool<byte>.Create(FrameHeader.MaxFrameSize, maxArraysPerBucket: 8);

    private byte[] _bytes = new byte[SmallBufferSize];
    private int _start;
    private int _end;

    /// <summary>
    /// Returns the buffer space into which the next bytes must be received, which is never empty. Compacts or resizes
    /// the buffer first, which invalidates previously returned messages.
    /// </summary>
    public Memory<byte> ReceiveBuffer
    {
        get
        {
            _bytes.AsSpan(_start, _end - _start).CopyTo(_bytes);
            _end -= _start;
            _start = 0;
            if (_end == _bytes.Length)
            {
                ReplaceBuffer(_end < MediumBufferSize
                    ? new byte[MediumBufferSize]
                    : LargeBufferPool.Rent(FrameHeader.MaxFrameSize));
            }
            else if (_end == 0 && _bytes.Length > SmallBufferSize)
            {
                ReplaceBuffer(new byte[SmallBufferSize]);
            }

            return _bytes.AsMemory(_end);
        }
    }

    /// <summary>The current size of the receive buffer, in bytes.</summary>
    public int BufferSize => _bytes.Length;

    /// <summary>
    /// Records that <paramref name="count"/> bytes have been received into <see cref="ReceiveBuffer"/>.
    /// </summary>
    public void Advance(int count) => _end += count;

    /// <summary>Reads the other side's hello message, which precedes all frames.</summary>
    public FrameReadStatus ReadHello(out HelloMessage? hello)
    {
        FrameReadStatus read = HelloMessage.Read(_bytes.AsSpan(_start, _end - _start), out hello, out int length);
        _start += read is FrameReadStatus.Complete ? length : 0;
        return read;
    }

    /// <summary>
    /// Reads the next frame if it has been received completely. Returns <see cref="FrameReadStatus.Invalid"/> if its
    /// length exceeds the maximum frame size.
    /// </summary>
    public FrameReadStatus Read(out FrameHeader frame, out ReadOnlyMemory<byte> message)
    {
        message = default;
        int available = _end - _start - FrameHeader.HeaderLength;
        frame = available < 0 ? default : FrameHeader.Read(_bytes.AsSpan(_start));
        if (frame.Length > FrameHeader.MaxMessageLength) return FrameReadStatus.Invalid;
        if (available < 0 || available < frame.Length) return FrameReadStatus.NeedMoreData;

        message = _bytes.AsMemory(_start + FrameHeader.HeaderLength, (int)frame.Length);
        _start += FrameHeader.HeaderLength + (int)frame.Length;
        return FrameReadStatus.Complete;
    }

    /// <summary>Releases the receive buffer. The reader must not be used afterwards.</summary>
    public void Release() => ReplaceBuffer([]);

    private void ReplaceBuffer(byte[] next)
    {
        byte[] previous = _bytes;
        if (next.Length > 0) previous.AsSpan(0, _end).CopyTo(next);
        _bytes = next;
        if (previous.Length > MediumBufferSize) LargeBufferPool.Return(previous);
    }
}
