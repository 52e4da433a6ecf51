using System.Runtime.InteropServices;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// The lengths and optional sections of an entry, which determine its size and the blocks that it occupies.
/// </summary>
/// <param name="KeyLength">The length of the key, in bytes.</param>
/// <param name="ValueLength">The length of the value, in bytes.</param>
/// <param name="State">
/// The state bits of <see cref="EntryLayout"/>: one for each optional section, plus the marked and tombstone bits.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryShape(int KeyLength, int ValueLength, int State)
{
    /// <summary>
    /// The number of bytes of a quarter-page segment that hold no payload. Segments are this much smaller than the
    /// largest block, so that the remaining payload and the entry's header always fit in one block.
    /// </summary>
    private const int QuarterSlack = 80;

    public int PayloadOffset => EntryLayout.PayloadOffsets[State];

    public int PayloadLength => KeyLength + ValueLength;

    /// <summary>
    /// Whether the value length is in the valid range. It can be out of range if a lock-free reader read the shape from
    /// a block that was reused concurrently.
    /// </summary>
    public bool IsPossible => (uint)ValueLength <= EntryLayout.MaxValue;

    public bool Has(int block) => (State & block) != 0;

    /// <summary>Computes the shape of a new entry from its key length, value length and write options.</summary>
    public static EntryShape Of(int keyLength, int valueLength, scoped in WriteOptions options, SizeClasses classes)
    {
        int state = 0;
        if (keyLength > EntryLayout.MaxShortKey || valueLength > EntryLayout.MaxShortValue) state |= EntryLayout.Long;
        if (options.ExpiresAt != 0 || options.Idle != 0) state |= EntryLayout.Times;
        if (options.Idle != 0) state |= EntryLayout.Idle;
        if (options.Flags != 0) state |= EntryLayout.Flags;
        if (options.Mark) state |= EntryLayout.Mark;
        var shape = new EntryShape(keyLength, valueLength, state);
        bool fits = shape.PayloadOffset + shape.PayloadLength <= classes.LargestSlot;
        return fits ? shape : shape with { State = state | EntryLayout.Long };
    }

    /// <summary>
    /// Computes the blocks that the entry needs: as many full-page segments as the payload fills, then quarter-page
    /// segments, and one block for the header and the remaining bytes.
    /// </summary>
    public SlotPlan Spread(SizeClasses classes)
    {
        int offset = PayloadOffset;
        int payload = PayloadLength;
        if (offset + payload <= classes.LargestSlot) return new(classes.OfEntry(offset + payload), payload, 0, 0);

        int perPage = FullPieceData(classes);
        int perQuarter = QuarterPieceData(classes);
        int pages = payload / perPage;
        int rest = payload - pages * perPage;
        int quarters = offset + rest <= classes.LargestSlot ? 0 : rest / perQuarter;
        rest -= quarters * perQuarter;
        return new(classes.OfEntry(offset + rest), rest, quarters, pages);
    }

    public static int FullPieceData(SizeClasses classes) => classes.PageBytes - EntryLayout.PieceHead;

    public static int QuarterPieceData(SizeClasses classes) => classes.LargestSlot - QuarterSlack;
}
