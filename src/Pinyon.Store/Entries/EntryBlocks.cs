using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// Allocates, fills, moves and frees the memory blocks of an entry: its main block and its chain of segments.
/// </summary>
internal sealed unsafe class EntryBlocks(EntryMemory entries, SlabAllocator allocator)
{
    private volatile int _oversizedPages;

    /// <summary>The full pages of all allocated oversized values. May be read without the shard's lock.</summary>
    public int OversizedPages => _oversizedPages;

    /// <summary>Reads and overwrites ranges of the entries' values.</summary>
    public ValueRangeAccessor Ranges { get; } = new(entries);

    /// <summary>
    /// Allocates an entry's main block and segments, links the segments, and returns the entry's reference. The caller
    /// must have freed enough space for <paramref name="plan"/>.
    /// </summary>
    public uint Allocate(in EntryShape shape, in BlockPlan plan)
    {
        uint entry = allocator.Allocate(plan.SizeClass);
        *(uint*)entries.GetAddress(entry) = (uint)shape.State << EntryLayout.StateShift;
        if (!shape.Has(EntryLayout.ExtendedSection)) return entry;

        if (shape.IsOversized) _oversizedPages += plan.FullSegments;
        uint previous = entry;
        ref uint link = ref entries.FirstSegment(entry);
        for (int i = 0; i < plan.FullSegments + plan.QuarterSegments; i++)
        {
            uint segment = allocator.Allocate(
                i < plan.FullSegments ? allocator.Classes.FullSegmentClass : allocator.Classes.QuarterSegmentClass);
            link = segment;
            entries.PreviousSegment(segment) = previous;
            previous = segment;
            link = ref entries.NextSegment(segment);
        }

        link = 0;
        return entry;
    }

    /// <summary>
    /// Copies the key, <paramref name="valuePrefix"/> and the value, in that order, into an entry whose header has
    /// already been written.
    /// </summary>
    public void Fill(
        uint entry,
        in EntryShape shape,
        scoped ReadOnlySpan<byte> key,
        scoped ReadOnlySpan<byte> value,
        scoped ReadOnlySpan<byte> valuePrefix = default)
    {
        Ranges.ForgetChecksum(entry);
        byte* start = entries.GetAddress(entry) + shape.PayloadOffset;
        if (!shape.Has(EntryLayout.ExtendedSection))
        {
            key.CopyTo(new(start, key.Length));
            if (!valuePrefix.IsEmpty) valuePrefix.CopyTo(new(start + key.Length, valuePrefix.Length));
            value.CopyTo(new(start + key.Length + valuePrefix.Length, value.Length));
            return;
        }

        var payload = new PayloadReader(entries, entry, in shape);
        payload.Overwrite(key);
        payload.Overwrite(valuePrefix);
        payload.Overwrite(value);
    }

    /// <summary>Frees the entry's main block and all of its segments.</summary>
    public void Free(uint entry)
    {
        uint header = entries.Header(entry);
        uint segment = (EntryMemory.GetState(header) & EntryLayout.ExtendedSection) != 0
            ? entries.FirstSegment(entry)
            : 0;
        if (_oversizedPages > 0 && entries.ReadShape(entry) is { IsOversized: true } shape)
        {
            _oversizedPages -= shape.PlanBlocks(entries.Classes).FullSegments;
        }

        allocator.Free(entry);
        Ranges.ForgetChecksum(entry);
        if (segment != 0) Ranges.Forget(segment);
        while (segment != 0)
        {
            uint next = entries.NextSegment(segment);
            allocator.Free(segment);
            segment = next;
        }
    }

    /// <summary>
    /// Adjusts the pin count of the entry's main block and segments. Pass 1 to prevent compaction from moving the
    /// blocks, and -1 to undo that.
    /// </summary>
    public void AdjustPinCount(uint entry, short delta)
    {
        allocator.AdjustPinCount(entry, delta);
        if ((EntryMemory.GetState(entries.Header(entry)) & EntryLayout.ExtendedSection) == 0) return;
        for (uint segment = entries.FirstSegment(entry); segment != 0; segment = entries.NextSegment(segment))
        {
            allocator.AdjustPinCount(segment, delta);
        }
    }

    /// <summary>
    /// Copies an entry's main block to a new block of the same size class, and returns the new block's reference. If
    /// the entry continues in segments, the first segment is linked back to the new block. The old block is not freed.
    /// </summary>
    public uint CopyEntry(uint from)
    {
        uint to = Copy(from);
        Ranges.MoveChecksum(from, to);
        if ((EntryMemory.GetState(entries.Header(to)) & EntryLayout.ExtendedSection) == 0) return to;
        uint segment = entries.FirstSegment(to);
        if (segment != 0) entries.PreviousSegment(segment) = to;
        return to;
    }

    /// <summary>
    /// Moves a segment to a new block of the same size class, updates the links of its neighbors, and frees the old
    /// block.
    /// </summary>
    public void MoveSegment(uint from)
    {
        uint to = Copy(from);
        uint previous = entries.PreviousSegment(to);
        if (allocator.GetSizeClass(previous) >= allocator.Classes.QuarterSegmentClass)
        {
            entries.NextSegment(previous) = to;
        }
        else
        {
            entries.FirstSegment(previous) = to;
        }

        uint next = entries.NextSegment(to);
        if (next != 0) entries.PreviousSegment(next) = to;
        allocator.Free(from);
    }

    private uint Copy(uint from)
    {
        int sizeClass = allocator.GetSizeClass(from);
        uint to = allocator.Allocate(sizeClass);
        int bytes = allocator.Classes.GetBlockBytes(sizeClass);
        Buffer.MemoryCopy(entries.GetAddress(from), entries.GetAddress(to), bytes, bytes);
        return to;
    }
}
