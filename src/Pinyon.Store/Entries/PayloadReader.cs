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
    private ReadOnlySpan<byte> _part;
    private uint _piece;
    private int _pages;
    private int _quarters;

    public PayloadReader(EntryMemory entries, uint entry, in EntryShape shape)
    {
        _entries = entries;
        byte* start = entries.At(entry) + shape.PayloadOffset;
        if (!shape.Has(EntryLayout.Long))
        {
            _part = new(start, shape.PayloadLength);
            return;
        }

        if (!shape.IsPossible) return;
        SlotPlan plan = shape.Spread(entries.Classes);
        _part = new(start, plan.Inline);
        _pages = plan.Pages;
        _quarters = plan.Quarters;
        _piece = plan.HasPieces ? entries.FirstPiece(entry) : 0;
    }

    /// <summary>
    /// Returns the next contiguous run of up to <paramref name="atMost"/> payload bytes and advances past it. Returns
    /// an empty span at the end of the payload.
    /// </summary>
    public ReadOnlySpan<byte> Next(int atMost)
    {
        if (_part.IsEmpty) EnterPiece();
        ReadOnlySpan<byte> next = _part[..Math.Min(atMost, _part.Length)];
        _part = _part[next.Length..];
        return next;
    }

    public void Skip(int count)
    {
        while (count > 0)
        {
            int skipped = Next(count).Length;
            if (skipped == 0) return;
            count -= skipped;
        }
    }

    /// <summary>Copies the next payload bytes into <paramref name="target"/> until it is full.</summary>
    /// <returns>False if the payload ended before the target was full.</returns>
    public bool TryCopyTo(Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            ReadOnlySpan<byte> next = Next(target.Length);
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
            ReadOnlySpan<byte> next = Next(bytes.Length);
            if (next.IsEmpty) return 1;
            int order = bytes[..next.Length].SequenceCompareTo(next);
            if (order != 0) return order;
            bytes = bytes[next.Length..];
        }

        return 0;
    }

    private void EnterPiece()
    {
        if (_pages + _quarters == 0) return;
        if (_piece == 0 || !_entries.IsWithin(_piece)) return;

        int length;
        if (_pages > 0)
        {
            length = EntryShape.FullPieceData(_entries.Classes);
            _pages--;
        }
        else
        {
            length = EntryShape.QuarterPieceData(_entries.Classes);
            _quarters--;
        }

        _part = new(_entries.At(_piece) + EntryLayout.PieceHead, length);
        _piece = _entries.NextPiece(_piece);
    }
}
