using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>
/// The slab allocator's bookkeeping for one size class: its list of partially filled pages and its counts.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct SizeClassState
{
    /// <summary>
    /// The first page in the list of this size class's pages that have a free block, or 0 if there is none. The list is
    /// ordered newest first, and blocks are allocated from this page.
    /// </summary>
    public int FirstPage;
    public int LastPage;

    /// <summary>The number of free blocks in all pages of the size class.</summary>
    public int FreeBlocks;

    /// <summary>The number of pages that are assigned to the size class.</summary>
    public int PageCount;
}
