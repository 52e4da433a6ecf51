using System.Buffers;

namespace Pinyon.Store.Entries;

/// <summary>
/// Exposes a value in a shard's native memory as a sequence of segments. Access throws after it is disposed.
/// </summary>
internal sealed unsafe class ValueMemory : IDisposable
{
    // Holding this reference keeps the addresses mapped.
    private readonly EntryMemory _entries;
    private bool _isDisposed;

    /// <summary>
    /// Finds the segments of an entry's value. The caller must hold the shard's lock, and the entry must stay pinned or
    /// uncommitted until this object is disposed.
    /// </summary>
    public ValueMemory(EntryMemory entries, uint entry)
    {
        _entries = entries;
        EntryShape shape = entries.ReadShape(entry);
        var payload = new PayloadReader(entries, entry, in shape);
        payload.Skip(shape.KeyLength);
        Segment? first = null;
        Segment? last = null;
        for (int remaining = shape.ValueLength; remaining > 0; remaining -= last.Memory.Length)
        {
            ReadOnlySpan<byte> next = payload.ReadNext(remaining);
            fixed (byte* start = next) last = new Segment(new NativeRange(this, start, next.Length).Memory, last);
            first ??= last;
        }

        Bytes = last is null ? ReadOnlySequence<byte>.Empty : new(first!, 0, last, last.Memory.Length);
    }

    public ReadOnlySequence<byte> Bytes { get; }

    public void Dispose() => _isDisposed = true;

    private void ThrowIfDisposed()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, typeof(EntryMemory));
        GC.KeepAlive(_entries);
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public Segment(ReadOnlyMemory<byte> memory, Segment? previous)
        {
            Memory = memory;
            if (previous is null) return;
            RunningIndex = previous.RunningIndex + previous.Memory.Length;
            previous.Next = this;
        }
    }

    private sealed class NativeRange(ValueMemory value, byte* start, int length) : MemoryManager<byte>
    {
        public override Span<byte> GetSpan()
        {
            value.ThrowIfDisposed();
            return new(start, length);
        }

        // Returns a pointer without pinning anything, because the garbage collector never moves native memory.
        public override MemoryHandle Pin(int elementIndex = 0)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)elementIndex, (uint)length, nameof(elementIndex));
            value.ThrowIfDisposed();
            return new(start + elementIndex, default, this);
        }

        public override void Unpin()
        {
            // Native memory needs no pinning, so there is nothing to undo.
        }

        protected override void Dispose(bool disposing)
        {
            // The shard owns the memory.
        }
    }
}
