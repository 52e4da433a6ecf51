using System.Buffers;
using Pinyon.Peering.Connections.Sockets;

namespace Pinyon.Peering.Connections;

/// <summary>A growable buffer of encoded frames that are waiting to be written to a peer connection.</summary>
internal sealed class FrameBuffer : IBufferWriter<byte>
{
    // Frames are stored in a list of blocks, and no frame spans two blocks. A single array is avoided because each
    // resize would leave the old array as garbage, which doubles the memory used when the other side reads slowly. The
    // first block is permanent, and the others are rented from the array pool.

    public const int FirstBlockSize = 16 << 10;
    public const int BlockSize = 128 << 10;

    /// <summary>The size of the first block until it overflows, which it never does for an idle client.</summary>
    private const int InitialSize = 1 << 10;

    private readonly List<ArraySegment<byte>> _fullBlocks = [];
    private byte[] _firstBlock = new byte[InitialSize];
    private byte[] _currentBlock;
    private int _frameStart; // The offset of the frame that is being added.
    private int _end;
    private int _sentBytes; // The bytes at the start of the only block that AddAndSend has sent.
    private int _rentedBytes;

    public FrameBuffer() => _currentBlock = _firstBlock;

    /// <summary>The total size of all buffered frames, in bytes.</summary>
    public int Length { get; private set; }

    /// <summary>The memory that the frames occupy, in bytes. A rented block counts in full.</summary>
    public int Size => Math.Max(Length, _rentedBytes);

    public int BlockCount => _fullBlocks.Count + 1;

    /// <summary>Gets the bytes that have been written to the block with the given index.</summary>
    public ReadOnlyMemory<byte> this[int block] =>
        block < _fullBlocks.Count ? _fullBlocks[block] : _currentBlock.AsMemory(_sentBytes.._end);

    /// <summary>Encodes a message and appends it as one frame.</summary>
    /// <param name="requestId">The ID of the request that the frame belongs to.</param>
    /// <param name="type">The frame's type.</param>
    /// <param name="message">The message to encode.</param>
    /// <param name="encode">The function that encodes the message.</param>
    /// <param name="maxLength">The maximum encoded length of the message, in bytes.</param>
    /// <returns>
    /// False if the message is too long. Nothing is appended in that case, or if <paramref name="encode"/> throws.
    /// </returns>
    public bool TryAdd<T>(
        uint requestId, FrameType type, T message, Action<T, IBufferWriter<byte>> encode, int maxLength)
    {
        _frameStart = _end;
        bool isAdded = false;
        try
        {
            EnsureCapacity(FrameHeader.HeaderLength);
            _end += FrameHeader.HeaderLength;
            encode(message, this);
            int length = _end - _frameStart - FrameHeader.HeaderLength;
            if (length <= maxLength)
            {
                new FrameHeader((uint)length, requestId, type).Write(_currentBlock.AsSpan(_frameStart));
                isAdded = true;
            }
        }
        finally
        {
            if (isAdded) Length += _end - _frameStart;
            else _end = _frameStart;
        }

        return isAdded;
    }

    /// <summary>
    /// Appends the last frame of a write, and offers the socket all frames at once. Only the part of
    /// <paramref name="data"/> that the socket refuses is copied.
    /// </summary>
    /// <returns>The number of bytes that were sent.</returns>
    public int AddAndSend(FrameHeader header, in ReadOnlySequence<byte> data, PeerSocketStream socket)
    {
        // Nothing may fail once a part of the frame has been sent, so the space is made first.
        _frameStart = _end;
        int frameLength = FrameHeader.HeaderLength + (int)header.Length;
        EnsureCapacity(frameLength);
        header.Write(_currentBlock.AsSpan(_end));
        int dataStart = _end + FrameHeader.HeaderLength;
        _sentBytes = BlockCount == 1 ? socket.TrySend(_currentBlock.AsSpan(0, dataStart), data) : 0;

        int sentData = Math.Max(_sentBytes - dataStart, 0);
        data.Slice(sentData).CopyTo(_currentBlock.AsSpan(dataStart + sentData));
        _end += frameLength;
        Length += frameLength;
        return _sentBytes;
    }

    /// <summary>
    /// Removes all frames and returns the rented blocks to the pool. Called after the frames have been sent.
    /// </summary>
    public void Clear()
    {
        foreach (ArraySegment<byte> block in _fullBlocks) Return(block.Array!);
        _fullBlocks.Clear();
        Return(_currentBlock);
        _currentBlock = _firstBlock;
        _frameStart = 0;
        _end = 0;
        _sentBytes = 0;
        Length = 0;
    }

    public void Advance(int count) => _end += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(Math.Max(sizeHint, 1));
        return _currentBlock.AsMemory(_end);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureCapacity(Math.Max(sizeHint, 1));
        return _currentBlock.AsSpan(_end);
    }

    // Ensures that the current block has space for the given number of additional bytes. If it does not, moves the
    // partly written frame to a new block. The small first block is moved as a whole, which saves a socket write.
    private void EnsureCapacity(int count)
    {
        if (_currentBlock.Length - _end >= count) return;
        if (_currentBlock == _firstBlock && count <= FirstBlockSize - _end)
        {
            Array.Resize(ref _firstBlock, FirstBlockSize);
            _currentBlock = _firstBlock;
            return;
        }

        int keptLength = _currentBlock == _firstBlock ? 0 : _frameStart;
        int movedLength = _end - keptLength;
        long needed = Math.Max(BlockSize, Math.Max(2L * movedLength, (long)movedLength + count));
        byte[] next = ByteArrays.Rent((int)Math.Min(needed, Array.MaxLength));
        _rentedBytes += next.Length;
        _currentBlock.AsSpan(keptLength, movedLength).CopyTo(next);
        if (keptLength > 0) _fullBlocks.Add(new ArraySegment<byte>(_currentBlock, 0, keptLength));
        else Return(_currentBlock);
        _currentBlock = next;
        _frameStart -= keptLength;
        _end = movedLength;
    }

    private void Return(byte[] block)
    {
        if (block == _firstBlock) return;
        _rentedBytes -= block.Length;
        ByteArrays.Return(block);
    }
}
