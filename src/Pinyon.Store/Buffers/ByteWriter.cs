using System.Buffers;

namespace Pinyon.Store.Buffers;

/// <summary>
/// Collects bytes in one growing array from <see cref="ByteArrays"/>. The array is not pooled, so the written memory
/// may outlive the writer. Not thread-safe.
/// </summary>
/// <param name="capacity">The expected number of bytes.</param>
internal sealed class ByteWriter(int capacity = 0) : IBufferWriter<byte>
{
    private const int MinGrownCapacity = 256;

    private byte[] _array = capacity == 0 ? [] : ByteArrays.Allocate(capacity);

    public int Capacity => _array.Length;

    public int FreeCapacity => _array.Length - WrittenCount;

    public int WrittenCount { get; private set; }

    public ReadOnlyMemory<byte> WrittenMemory => _array.AsMemory(0, WrittenCount);

    public ReadOnlySpan<byte> WrittenSpan => _array.AsSpan(0, WrittenCount);

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)count, (uint)FreeCapacity, nameof(count));
        WrittenCount += count;
    }

    /// <summary>Returns the free memory, whose contents are undefined.</summary>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (Math.Max(sizeHint, 1) > FreeCapacity) Grow(sizeHint);
        return _array.AsMemory(WrittenCount);
    }

    /// <inheritdoc cref="GetMemory"/>
    public Span<byte> GetSpan(int sizeHint = 0)
    {
        if (Math.Max(sizeHint, 1) > FreeCapacity) Grow(sizeHint);
        return _array.AsSpan(WrittenCount);
    }

    /// <summary>Discards all but the first <paramref name="length"/> bytes, and keeps the array.</summary>
    public void Truncate(int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)length, (uint)WrittenCount, nameof(length));
        WrittenCount = length;
    }

    private void Grow(int sizeHint)
    {
        int needed = checked(WrittenCount + Math.Max(sizeHint, 1));
        int doubled = (int)Math.Clamp(2L * Capacity, MinGrownCapacity, Array.MaxLength);
        byte[] grown = ByteArrays.Allocate(Math.Max(needed, doubled));
        WrittenSpan.CopyTo(grown);
        _array = grown;
    }
}
