namespace Pinyon.Peering.Connections;

/// <summary>
/// Buffers the bytes received on a peer connection and splits them into frames. A returned message is valid only until
/// more bytes are received.
/// </summary>
internal sealed class FrameReader
{
    // The buffer has three sizes: 16 KB is enough for most connections, 128 KB for any request, reply or burst of data,
    // and 1 MB for any frame. The larger buffers are pooled, and are held only while more bytes are expected.

    private const int SmallBufferSize = 16 << 10;
    private const int MediumBufferSize = 128 << 10;

    private readonly byte[] _smallBuffer = new byte[SmallBufferSize];
    private byte[] _bytes;
    private int _start;
    private int _end;
    private bool _wasFull;

    public FrameReader() => _bytes = _smallBuffer;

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
            if (_end == 0)
            {
                ReplaceBuffer(_smallBuffer);
            }
            else if (_wasFull && _bytes == _smallBuffer)
            {
                ReplaceBuffer(ByteArrays.Rent(MediumBufferSize));
            }
            else if (_end == _bytes.Length)
            {
                ReplaceBuffer(ByteArrays.Rent(FrameHeader.MaxFrameSize));
            }

            return _bytes.AsMemory(_end);
        }
    }

    /// <summary>The current size of the receive buffer, in bytes.</summary>
    public int BufferSize => _bytes.Length;

    /// <summary>The received bytes that have not been returned as a message yet.</summary>
    public ReadOnlySpan<byte> Unread => _bytes.AsSpan(_start, _end - _start);

    /// <summary>
    /// Records that <paramref name="count"/> bytes have been received into <see cref="ReceiveBuffer"/>.
    /// </summary>
    public void Advance(int count)
    {
        _end += count;
        _wasFull = _end == _bytes.Length;
    }

    /// <summary>Reads the other side's hello message, which precedes all frames.</summary>
    public FrameReadStatus ReadHello(out HelloMessage? hello)
    {
        FrameReadStatus read = HelloMessage.Read(Unread, out hello, out int length);
        _start += read is FrameReadStatus.Complete ? length : 0;
        return read;
    }

    /// <summary>
    /// Reads the next frame if it has been received completely. Returns <see cref="FrameReadStatus.Invalid"/> if its
    /// length exceeds the maximum frame size. A data frame is returned in parts, which saves moving its bytes.
    /// </summary>
    public FrameReadStatus Read(out FrameHeader frame, out ReadOnlyMemory<byte> message)
    {
        message = default;
        int available = _end - _start - FrameHeader.HeaderLength;
        frame = available < 0 ? default : FrameHeader.Read(_bytes.AsSpan(_start));
        if (frame.Length > FrameHeader.MaxMessageLength) return FrameReadStatus.Invalid;
        bool isPartialData = frame.Type is FrameType.Data && available < frame.Length;
        if (isPartialData && available > 0)
        {
            // Return the received bytes, and leave only the header of a frame with the missing bytes in the buffer.
            message = _bytes.AsMemory(_start + FrameHeader.HeaderLength, available);
            (frame with { Length = frame.Length - (uint)available }).Write(_bytes.AsSpan(_start));
            _end -= available;
            return FrameReadStatus.Complete;
        }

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
        if (previous.Length > SmallBufferSize) ByteArrays.Return(previous);
    }
}
