using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>The slab allocator's bookkeeping for one page.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct PageState
{
    /// <summary>The ID of the shard that owns the page, unique within the page's region.</summary>
    public short Owner;

    /// <summary>The size class of the blocks into which the page is divided.</summary>
    public short SizeClass;

    /// <summary>
    /// The number of pins on the page's blocks. Compaction skips the page while this count is above 0.
    /// </summary>
    public short PinCount;

    /// <summary>Whether the page is in its size class's list of pages that have a free block.</summary>
    public bool IsListed;

    /// <summary>The number of blocks in the page that are currently allocated.</summary>
    public int UsedBlocks;

    /// <summary>
    /// The number of blocks at the start of the page that have been allocated at least once. All later blocks are free,
    /// but are not in the free list.
    /// </summary>
    public int InitializedBlocks;

    /// <summary>
    /// The head of the page's free list, or 0 if the list is empty. Each freed block stores the reference of the next
    /// one in its first four bytes.
    /// </summary>
    public uint FirstFreeBlock;

    /// <summary>The number of the next page in the list that contains this page, or 0 at the end of the list.</summary>
    public int Next;
    public int Previous;
}
