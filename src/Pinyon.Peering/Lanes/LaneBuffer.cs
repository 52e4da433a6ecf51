using System.Buffers;

namespace Pinyon.Peering.Lanes;

/// <summary>A growable buffer of encoded frames that are waiting to be written to a peer connection.</summary>
internal sealed class LaneBuffer : IBufferWriter<byte>
{
    // Frames are stored in a list of blocks, and no frame spans two blocks. A single growing array would instead leave
    // its discarded copies to the garbage collector, doubling the memory used for a slow reader. The first block is
    // permanent, and the others are rented from the array pool.

    private const int FirstSize = 16 << 10;
    private const int BlockSize = 64 << 10;

    private readonly byte[] _first = new byte[FirstSize];
    private readonly List<ArraySegment<byte>> _full = [];
    private byte[] _last;
    private int _start; // The offset of the frame that is being added.
    private int _end;

    public LaneBuffer() => _last = _first;

    /// <summary>The total size of all buffered frames, in bytes.</summary>
    public int Length { get; private set; }

    public int Blocks => _full.Count + 1;

    /// <summary>Gets the bytes that have been written to the block with the given index.</summary>
    public ReadOnlyMemory<byte> this[int block] => block < _full.Count ? _full[block] : _last.AsMemory(0, _end);

    /// <summary>Encodes a message and appends it as one frame.</summary>
    /// <param name="call">The ID of the request that the frame belongs to.</param>
    /// <param name="kind">The frame's type.</param>
    /// <param name="message">The message to encode.</param>
    /// <param name="encode">The function that encodes the message.</param>
    /// <param name="most">The maximum encoded length of the message, in bytes.</param>
    /// <returns>
    /// False if the message is too long. Nothing is appended in that case, or if <paramref name="encode"/> throws.
    /// </returns>
    public bool TryAdd<T>(uint call, LaneKind kind, T message, Action<T, IBufferWriter<byte>> encode, int most)
    {
        _start = _end;
        bool isAdded = false;
        try
        {
            EnsureFree(LaneFrame.HeaderLength);
            _end += LaneFrame.HeaderLength;
            encode(message, this);
            int length = _end - _start - LaneFrame.HeaderLength;
            if (length <= most)
            {
                new LaneFrame((uint)length, call, kind).Write(_last.AsSpan(_start));
                isAdded = true;
            }
        }
        finally
        {
            if (isAdded) Length += _end - _start;
            else _end = _start;
        }

        return isAdded;
    }

    /// <summary>
    /// Removes all frames and returns the rented blocks to the pool. Called after the frames have been sent.
    /// </summary>
    public void Clear()
    {
        foreach (ArraySegment<byte> block in _full) Return(block.Array!);
        _full.Clear();
        Return(_last);
        _last = _first;
        _start = 0;
        _end = 0;
        Length = 0;
    }

    public void Advance(int count) => _end += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureFree(Math.Max(sizeHint, 1));
        return _last.AsMemory(_end);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureFree(Math.Max(sizeHint, 1));
        return _last.AsSpan(_end);
    }

    // Ensures that count more bytes can be written. If the current block is too small, the partly written frame is
    // moved to a new block.
    private void EnsureFree(int count)
    {
        if (_last.Length - _end >= count) return;
        int begun = _end - _start;
        long needed = Math.Max(BlockSize, Math.Max(2L * begun, (long)begun + count));
        byte[] next = ArrayPool<byte>.Shared.Rent((int)Math.Min(needed, Array.MaxLength));
        _last.AsSpan(_start, begun).CopyTo(next);
        if (_start > 0) _full.Add(new ArraySegment<byte>(_last, 0, _start));
        else Return(_last);
        _last = next;
        _start = 0;
        _end = begun;
    }

    private void Return(byte[] block)
    {
        if (block != _first) ArrayPool<byte>.Shared.Return(block);
    }
}
