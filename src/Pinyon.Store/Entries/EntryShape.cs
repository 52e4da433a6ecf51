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
/// <param name="SpareBytes">The allocated bytes after the value. Only an extended entry can have any.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryShape(int KeyLength, int ValueLength, int State, int SpareBytes = 0)
{
    /// <summary>
    /// The number of bytes in a quarter-page segment that are not used for key or value data. With this slack, the data
    /// that is left over after filling whole segments always fits in the entry's main block (at most a quarter page)
    /// together with the entry's header.
    /// </summary>
    private const int QuarterSegmentSlack = 80;

    /// <summary>
    /// The length of the longest value that is copied when its expiration changes. An entry with a longer value always
    /// has the timer and idle sections, so that any expiration can be set in place.
    /// </summary>
    public const int MaxRewrittenValueLength = 64 << 10;

    public int PayloadOffset => EntryLayout.PayloadOffsets[State];

    public int PayloadLength => KeyLength + ValueLength + SpareBytes;

    /// <summary>
    /// Whether the value length is in the valid range. It can be out of range if a lock-free reader read the shape from
    /// a block that was reused concurrently.
    /// </summary>
    public bool IsValid => (uint)ValueLength <= EntryLayout.MaxValueLength;

    /// <summary>Whether the value is longer than the values for which shards are sized.</summary>
    public bool IsOversized => ValueLength + SpareBytes > EntryLayout.MaxOrdinaryValueLength;

    public bool Has(int stateBits) => (State & stateBits) != 0;

    /// <summary>Returns the shape with another value length in the same blocks.</summary>
    public EntryShape Resize(int length) =>
        this with { ValueLength = length, SpareBytes = ValueLength + SpareBytes - length };

    /// <summary>Computes the shape of a new entry from its key length, value length and write options.</summary>
    public static EntryShape Create(int keyLength, int valueLength, scoped in WriteOptions options, SizeClasses classes)
    {
        int state = 0;
        if (keyLength > EntryLayout.MaxCompactKeyLength || valueLength > EntryLayout.MaxCompactValueLength)
        {
            state |= EntryLayout.ExtendedSection;
            if (valueLength > MaxRewrittenValueLength) state |= EntryLayout.TimerSection | EntryLayout.IdleSection;
        }

        if (options.ExpiresAt != 0 || options.TimeToIdle != 0) state |= EntryLayout.TimerSection;
        if (options.TimeToIdle != 0) state |= EntryLayout.IdleSection;
        if (options.Flags != 0) state |= EntryLayout.FlagsSection;
        if (options.IsMarked) state |= EntryLayout.MarkedBit;
        var shape = new EntryShape(keyLength, valueLength, state);
        bool fits = shape.PayloadOffset + shape.PayloadLength <= classes.MaxBlockBytes;
        return fits ? shape : shape with { State = state | EntryLayout.ExtendedSection };
    }

    /// <summary>
    /// Computes the blocks that the entry needs: as many full-page segments as the payload fills, then quarter-page
    /// segments, and one block for the header and the remaining bytes.
    /// </summary>
    public BlockPlan PlanBlocks(SizeClasses classes)
    {
        int offset = PayloadOffset;
        int payload = PayloadLength;
        if (offset + payload <= classes.MaxBlockBytes)
        {
            return new(classes.GetEntryClass(offset + payload), payload, 0, 0);
        }

        int perPage = GetFullSegmentCapacity(classes);
        int perQuarter = GetQuarterSegmentCapacity(classes);
        int pages = payload / perPage;
        int remainder = payload - pages * perPage;
        int quarters = offset + remainder <= classes.MaxBlockBytes ? 0 : remainder / perQuarter;
        remainder -= quarters * perQuarter;
        return new(classes.GetEntryClass(offset + remainder), remainder, quarters, pages);
    }

    public static int GetFullSegmentCapacity(SizeClasses classes) => classes.PageBytes - EntryLayout.SegmentHeaderBytes;

    public static int GetQuarterSegmentCapacity(SizeClasses classes) => classes.MaxBlockBytes - QuarterSegmentSlack;
}
