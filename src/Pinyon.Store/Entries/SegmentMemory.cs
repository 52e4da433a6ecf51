using System.Buffers;

namespace Pinyon.Store.Entries;

/// <summary>
/// Exposes one contiguous segment of a value in a shard's native memory as <see cref="Memory{T}"/>. Access throws after
/// the segment is disposed.
/// </summary>
/// <param name="entries">The shard's memory. Holding this reference keeps the addresses mapped.</param>
/// <param name="start">The address of the segment's first byte.</param>
/// <param name="length">The length of the segment, in bytes.</param>
internal sealed unsafe class SegmentMemory(EntryMemory entries, byte* start, int length) : MemoryManager<byte>
{
    private readonly EntryMemory _entries = entries;
    private readonly byte* _start = start;
    private bool _isDisposed;

    /// <summary>
    /// Returns the segments of an entry's value, in order. The caller must hold the shard's lock, and the entry must
    /// stay pinned or uncommitted while the segments are in use.
    /// </summary>
    public static SegmentMemory[] GetSegments(EntryMemory entries, uint entry)
    {
        EntryShape shape = entries.ReadShape(entry);
        var payload = new PayloadReader(entries, entry, in shape);
        payload.Skip(shape.KeyLength);
        List<SegmentMemory> segments = [];
        for (int remaining = shape.ValueLength; remaining > 0;)
        {
            ReadOnlySpan<byte> segment = payload.ReadNext(remaining);
            fixed (byte* start = segment) segments.Add(new(entries, start, segment.Length));
            remaining -= segment.Length;
        }

        return [.. segments];
    }

    public override Span<byte> GetSpan()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, typeof(EntryMemory));
        GC.KeepAlive(_entries);
        return new(_start, length);
    }

    // Returns a pointer without pinning anything, because the garbage collector never moves native memory.
    public override MemoryHandle Pin(int elementIndex = 0)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)elementIndex, (uint)length, nameof(elementIndex));
        ObjectDisposedException.ThrowIf(_isDisposed, typeof(EntryMemory));
        return new(_start + elementIndex, default, this);
    }

    public override void Unpin()
    {
        // Native memory needs no pinning, so there is nothing to undo.
    }

    protected override void Dispose(bool disposing) => _isDisposed = true;
}
