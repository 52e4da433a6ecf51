namespace Pinyon.Peering.Transfers;

/// <summary>A first-in, first-out queue of bytes in pooled chunks. Not thread-safe.</summary>
/// <param name="chunkSize">The size of each chunk, in bytes.</param>
internal sealed class ChunkQueue(int chunkSize)
{
    private readonly Queue<byte[]> _chunks = [];
    private Memory<byte> _free;
    private int _readOffset;

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_free.IsEmpty)
            {
                byte[] chunk = BytePool.Shared.Rent(chunkSize);
                _chunks.Enqueue(chunk);
                _free = chunk;
            }

            int count = Math.Min(bytes.Length, _free.Length);
            bytes[..count].CopyTo(_free.Span);
            _free = _free[count..];
            bytes = bytes[count..];
        }
    }

    /// <summary>Fills <paramref name="destination"/>, which must not be longer than the queued bytes.</summary>
    public void Read(Span<byte> destination)
    {
        while (!destination.IsEmpty)
        {
            ReadOnlySpan<byte> first = _chunks.Peek().AsSpan(_readOffset);
            int count = Math.Min(first.Length, destination.Length);
            first[..count].CopyTo(destination);
            destination = destination[count..];
            _readOffset += count;
            if (count < first.Length) continue;

            BytePool.Shared.Return(_chunks.Dequeue());
            _readOffset = 0;
        }
    }

    /// <summary>Returns all chunks to the pool. The queue must not be used afterwards.</summary>
    public void Release()
    {
        while (_chunks.TryDequeue(out byte[]? chunk)) BytePool.Shared.Return(chunk);
    }
}
