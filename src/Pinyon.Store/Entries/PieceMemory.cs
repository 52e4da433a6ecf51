using System.Buffers;

namespace Pinyon.Store.Entries;

/// <summary>
/// Exposes one contiguous segment of a value in a shard's native memory as <see cref="Memory{T}"/>. Access throws after
/// the segment is disposed.
/// </summary>
/// <param name="entries">The shard's memory. Holding this reference keeps the addresses mapped.</param>
/// <param name="start">The address of the segment's first byte.</param>
/// <param name="length">The length of the segment, in bytes.</param>
internal sealed unsafe class PieceMemory(EntryMemory entries, byte* start, int length) : MemoryManager<byte>
{
    private readonly EntryMemory _entries = entries;
    private readonly byte* _start = start;
    private bool _isClosed;

    /// <summary>
    /// Returns the segments of an entry's value, in order. The caller must hold the shard's lock, and the entry must
    /// stay pinned or uncommitted while the segments are in use.
    /// </summary>
    public static PieceMemory[] Of(EntryMemory entries, uint entry)
    {
        EntryShape shape = entries.Shape(entry);
        var payload = new PayloadReader(entries, entry, in shape);
        payload.Skip(shape.KeyLength);
        List<PieceMemory> pieces = [];
        for (int left = shape.ValueLength; left > 0;)
        {
            ReadOnlySpan<byte> piece = payload.Next(left);
            fixed (byte* start = piece) pieces.Add(new(entries, start, piece.Length));
            left -= piece.Length;
        }

        return [.. pieces];
    }

    public override Span<byte> GetSpan()
    {
        ObjectDisposedException.ThrowIf(_isClosed, typeof(EntryMemory));
        GC.KeepAlive(_entries);
        return new(_start, length);
    }

    // The garbage collector never moves native memory, so this only returns a pointer.
    public override MemoryHandle Pin(int elementIndex = 0)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)elementIndex, (uint)length, nameof(elementIndex));
        ObjectDisposedException.ThrowIf(_isClosed, typeof(EntryMemory));
        return new(_start + elementIndex, default, this);
    }

    public override void Unpin()
    {
        // Native memory needs no pinning, so there is nothing to undo.
    }

    protected override void Dispose(bool disposing) => _isClosed = true;
}
