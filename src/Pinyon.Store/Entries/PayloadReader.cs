namespace Pinyon.Store.Entries;

/// <summary>
/// Reads an entry's payload (the key followed by the value) sequentially, across its main block and segments.
/// </summary>
/// <remarks>
/// Safe to use on a block that was reused concurrently. In that case the reader ends early or returns garbage.
/// </remarks>
internal unsafe ref struct PayloadReader
{
    private readonly EntryMemory _entries;
    private ReadOnlySpan<byte> _current;
    private uint _nextSegment;
    private int _fullSegmentsLeft;
    private int _quarterSegmentsLeft;

    public PayloadReader(EntryMemory entries, uint entry, scoped in EntryShape shape)
    {
        _entries = entries;
        byte* start = entries.GetAddress(entry) + shape.PayloadOffset;
        if (!shape.Has(EntryLayout.ExtendedSection))
        {
            _current = new(start, shape.PayloadLength);
            return;
        }

        if (!shape.IsValid) return;
        BlockPlan plan = shape.PlanBlocks(entries.Classes);
        _current = new(start, plan.InlineBytes);
        _fullSegmentsLeft = plan.FullSegments;
        _quarterSegmentsLeft = plan.QuarterSegments;
        _nextSegment = plan.HasSegments ? entries.FirstSegment(entry) : 0;
    }

    /// <summary>
    /// Returns the next contiguous run of up to <paramref name="maxLength"/> payload bytes and advances past it.
    /// Returns an empty span at the end of the payload.
    /// </summary>
    public ReadOnlySpan<byte> ReadNext(int maxLength)
    {
        if (_current.IsEmpty) MoveToNextSegment();
        ReadOnlySpan<byte> next = _current[..Math.Min(maxLength, _current.Length)];
        _current = _current[next.Length..];
        return next;
    }

    public void Skip(int count)
    {
        while (count > 0)
        {
            int skipped = ReadNext(count).Length;
            if (skipped == 0) return;
            count -= skipped;
        }
    }

    /// <summary>Skips bytes from the start of the payload without following the chain of full-page segments.</summary>
    /// <param name="count">The number of bytes to skip.</param>
    /// <param name="fullSegments">The entry's full-page segments, or an empty span if they are not known.</param>
    public void Skip(int count, scoped ReadOnlySpan<uint> fullSegments)
    {
        int capacity = EntryShape.GetFullSegmentCapacity(_entries.Classes);
        int skippedSegments = Math.Min((count - _current.Length) / capacity, fullSegments.Length - 1);
        if (skippedSegments > 0)
        {
            _nextSegment = fullSegments[skippedSegments];
            _fullSegmentsLeft -= skippedSegments;
            count -= skippedSegments * capacity;
        }

        Skip(count);
    }

    /// <summary>Overwrites the next payload bytes, which must exist.</summary>
    public void Overwrite(scoped ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            ReadOnlySpan<byte> destination = ReadNext(bytes.Length);
            fixed (byte* start = destination) bytes[..destination.Length].CopyTo(new(start, destination.Length));
            bytes = bytes[destination.Length..];
        }
    }

    /// <summary>Copies the next payload bytes into <paramref name="target"/> until it is full.</summary>
    /// <returns>False if the payload ended before the target was full.</returns>
    public bool TryCopyTo(scoped Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            ReadOnlySpan<byte> next = ReadNext(target.Length);
            if (next.IsEmpty) return false;
            next.CopyTo(target);
            target = target[next.Length..];
        }

        return true;
    }

    /// <summary>
    /// Compares <paramref name="bytes"/> lexicographically with the same number of payload bytes, and advances the
    /// reader.
    /// </summary>
    /// <returns>
    /// A negative number if <paramref name="bytes"/> sorts first, 0 if the bytes are equal, and a positive number
    /// otherwise.
    /// </returns>
    public int CompareWith(scoped ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            ReadOnlySpan<byte> next = ReadNext(bytes.Length);
            if (next.IsEmpty) return 1;
            int order = bytes[..next.Length].SequenceCompareTo(next);
            if (order != 0) return order;
            bytes = bytes[next.Length..];
        }

        return 0;
    }

    private void MoveToNextSegment()
    {
        if (_fullSegmentsLeft + _quarterSegmentsLeft == 0) return;
        if (_nextSegment == 0 || !_entries.IsInRange(_nextSegment)) return;

        int length;
        if (_fullSegmentsLeft > 0)
        {
            length = EntryShape.GetFullSegmentCapacity(_entries.Classes);
            _fullSegmentsLeft--;
        }
        else
        {
            length = EntryShape.GetQuarterSegmentCapacity(_entries.Classes);
            _quarterSegmentsLeft--;
        }

        _current = new(_entries.GetAddress(_nextSegment) + EntryLayout.SegmentHeaderBytes, length);
        _nextSegment = _entries.NextSegment(_nextSegment);
    }
}
