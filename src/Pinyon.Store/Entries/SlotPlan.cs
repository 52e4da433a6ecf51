using System.Runtime.InteropServices;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// The memory blocks that one entry needs: a main block and, for a large payload, additional segments.
/// </summary>
/// <param name="SizeClass">The size class of the entry's main block.</param>
/// <param name="Inline">The number of leading payload bytes that are stored in the main block.</param>
/// <param name="Quarters">The number of quarter-page segments.</param>
/// <param name="Pages">The number of full-page segments, which precede the quarter-page segments.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SlotPlan(int SizeClass, int Inline, int Quarters, int Pages)
{
    // The pages that an entry needs besides its segments: one for its main block, one for the index, and two for an
    // index that has grown and has not shrunk yet.
    private const int SparePages = 4;

    /// <summary>
    /// A plan without any blocks, for an entry whose memory is already allocated and that only needs space in the
    /// index.
    /// </summary>
    public static SlotPlan None => new(-1, 0, 0, 0);

    public bool HasPieces => Quarters + Pages > 0;

    /// <summary>Returns the total size of the plan's blocks, in bytes.</summary>
    public long Bytes(SizeClasses classes) =>
        classes.SlotBytes(SizeClass) + (long)Quarters * classes.LargestSlot + (long)Pages * classes.PageBytes;

    /// <summary>Returns whether the entry and an otherwise empty index fit in the given number of pages.</summary>
    public bool FitsAlone(int pages) => Pages + (Quarters + 3) / 4 + SparePages <= pages;

    /// <summary>
    /// Returns the maximum number of new pages that allocating the plan's blocks requires, given the allocator's free
    /// blocks.
    /// </summary>
    public int PagesNeeded(SlotPages pages)
    {
        int quarters = Math.Max(0, Quarters - pages.FreeSlots(pages.Classes.QuarterPiece));
        bool mainBlockNeedsPage = SizeClass >= 0 && pages.FreeSlots(SizeClass) <= 0;
        return Pages + (quarters + 3) / 4 + (mainBlockNeedsPage ? 1 : 0);
    }
}
