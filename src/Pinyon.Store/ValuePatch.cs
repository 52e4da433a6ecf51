namespace Pinyon.Store;

/// <summary>
/// A reusable description of a change to a value: the value's new length, and the ranges that get new bytes.
/// </summary>
internal sealed class ValuePatch
{
    private const int MaxRetainedBytes = 64 * 1024;

    private ByteWriter _ranges = new();

    /// <summary>The length of the changed value.</summary>
    public int Length { get; private set; }

    /// <summary>The added ranges, which are valid until the patch changes.</summary>
    public PatchRanges Ranges => new(_ranges.WrittenSpan);

    /// <summary>Removes all ranges, and sets the value's new length.</summary>
    /// <param name="length">The new length. The value is truncated, or padded with zeros.</param>
    public void Reset(int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        Length = length;
        if (_ranges.Capacity > MaxRetainedBytes) _ranges = new();
        _ranges.Truncate(0);
    }

    /// <summary>Allocates the memory for further ranges with a total length of <paramref name="bytes"/>.</summary>
    public void EnsureCapacity(int rangeCount, int bytes) =>
        _ranges.GetSpan((rangeCount * PatchRanges.HeaderLength) + bytes);

    /// <summary>Adds a copy of <paramref name="bytes"/> as a range, which must lie within the new length.</summary>
    public void Add(int offset, ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(offset, Length - bytes.Length);
        PatchRanges.Write(_ranges, offset, bytes);
    }

    /// <summary>Writes the ranges to a value that already has the new length.</summary>
    public void ApplyTo(Span<byte> value) => Ranges.ApplyTo(value);
}
