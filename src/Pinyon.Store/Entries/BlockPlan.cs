using System.Runtime.InteropServices;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// The memory blocks that one entry needs: a main block and, for a large payload, additional segments.
/// </summary>
/// <param name="SizeClass">The size class of the entry's main block.</param>
/// <param name="InlineBytes">The number of leading payload bytes that are stored in the main block.</param>
/// <param name="QuarterSegments">The number of quarter-page segments.</param>
/// <param name="FullSegments">The number of full-page segments, which precede the quarter-page segments.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BlockPlan(int SizeClass, int InlineBytes, int QuarterSegments, int FullSegments)
{
    // The memory pages that an otherwise empty shard needs for one entry, in addition to the entry's segments: one for
    // the entry's main block, one for the hash index, and two in case the index has grown and not shrunk yet.
    private const int OverheadPages = 4;

    /// <summary>
    /// A plan without any blocks, for an entry whose memory is already allocated and that only needs space in the
    /// index.
    /// </summary>
    public static BlockPlan None => new(-1, 0, 0, 0);

    public bool HasSegments => QuarterSegments + FullSegments > 0;

    /// <summary>Returns the total size of the plan's blocks, in bytes.</summary>
    public long GetTotalBytes(SizeClasses classes) =>
        classes.GetBlockBytes(SizeClass) + (long)QuarterSegments * classes.MaxBlockBytes
        + (long)FullSegments * classes.PageBytes;

    /// <summary>Returns the number of pages that the entry and an otherwise empty index need.</summary>
    public int GetPagesInEmptyShard() => FullSegments + (QuarterSegments + 3) / 4 + OverheadPages;

    /// <summary>Returns whether the entry and an otherwise empty index fit in the given number of pages.</summary>
    public bool FitsInEmptyShard(int pages) => GetPagesInEmptyShard() <= pages;

    /// <summary>
    /// Returns the maximum number of new pages that allocating the plan's blocks requires, given the allocator's free
    /// blocks.
    /// </summary>
    public int GetPagesNeeded(SlabAllocator pages)
    {
        int quarters = Math.Max(0, QuarterSegments - pages.GetFreeBlockCount(pages.Classes.QuarterSegmentClass));
        bool mainBlockNeedsPage = SizeClass >= 0 && pages.GetFreeBlockCount(SizeClass) <= 0;
        return FullSegments + (quarters + 3) / 4 + (mainBlockNeedsPage ? 1 : 0);
    }
}
