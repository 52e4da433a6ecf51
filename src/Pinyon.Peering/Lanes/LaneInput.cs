using System.Buffers;

namespace Pinyon.Peering.Lanes;

/// <summary>
/// Buffers the bytes received on a peer connection and splits them into frames. A returned message is valid only until
/// more bytes are received.
/// </summary>
internal sealed class LaneInput
{
    // The buffer has three sizes: 16 KB is enough for most connections, 64 KB for most values, and 1 MB for any frame.
    // The 1 MB buffers are pooled, because allocating a few of them triggers a full garbage collection.

    private const int FirstSize = 16 << 10;
    private const int MiddleSize = 64 << 10;

    private static readonly ArrayPool<byte> Largest = ArrayPool<byte>.Create(LaneFrame.MaxSize, maxArraysPerBucket: 8);

    private byte[] _bytes = new byte[FirstSize];
    private int _start;
    private int _end;

    /// <summary>
    /// Returns the buffer space into which the next bytes must be received, which is never empty. Compacts or resizes
    /// the buffer first, which invalidates previously returned messages.
    /// </summary>
    public Memory<byte> Free
    {
        get
        {
            _bytes.AsSpan(_start, _end - _start).CopyTo(_bytes);
            _end -= _start;
            _start = 0;
            if (_end == _bytes.Length)
            {
                Replace(_end < MiddleSize ? new byte[MiddleSize] : Largest.Rent(LaneFrame.MaxSize));
            }
            else if (_end == 0 && _bytes.Length > FirstSize)
            {
                Replace(new byte[FirstSize]);
            }

            return _bytes.AsMemory(_end);
        }
    }

    /// <summary>The current size of the receive buffer, in bytes.</summary>
    public int Size => _bytes.Length;

    /// <summary>Records that <paramref name="count"/> bytes have been received into <see cref="Free"/>.</summary>
    public void Advance(int count) => _end += count;

    /// <summary>Reads the other side's hello message, which precedes all frames.</summary>
    public LaneRead ReadHello(out LaneHello? hello)
    {
        LaneRead read = LaneHello.Read(_bytes.AsSpan(_start, _end - _start), out hello, out int length);
        _start += read is LaneRead.Complete ? length : 0;
        return read;
    }

    /// <summary>
    /// Reads the next frame if it has been received completely. Returns <see cref="LaneRead.Invalid"/> if its length
    /// exceeds the maximum frame size.
    /// </summary>
    public LaneRead Read(out LaneFrame frame, out ReadOnlyMemory<byte> message)
    {
        message = default;
        int there = _end - _start - LaneFrame.HeaderLength;
        frame = there < 0 ? default : LaneFrame.Read(_bytes.AsSpan(_start));
        if (frame.Length > LaneFrame.MaxLength) return LaneRead.Invalid;
        if (there < 0 || there < frame.Length) return LaneRead.More;

        message = _bytes.AsMemory(_start + LaneFrame.HeaderLength, (int)frame.Length);
        _start += LaneFrame.HeaderLength + (int)frame.Length;
        return LaneRead.Complete;
    }

    /// <summary>Releases the receive buffer. The reader must not be used afterwards.</summary>
    public void Release() => Replace([]);

    private void Replace(byte[] next)
    {
        byte[] last = _bytes;
        if (next.Length > 0) last.AsSpan(0, _end).CopyTo(next);
        _bytes = next;
        if (last.Length > MiddleSize) Largest.Return(last);
    }
}
