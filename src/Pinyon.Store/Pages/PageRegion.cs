namespace Pinyon.Store.Pages;

/// <summary>
/// A contiguous range of virtual memory from which several shards rent fixed-size pages. A region is limited to the 16
/// GiB that 32-bit entry references can address.
/// </summary>
internal sealed class PageRegion
{
    // The minimum region size at which the operating system is asked to use huge pages, which avoid TLB misses.
    //
    // Huge pages suit a region because all shards rent their pages from its start, so the used memory is dense. Only
    // one huge page per region is partly unused, instead of one per shard. Huge pages cannot push the process over its
    // memory budget, because the region is only as large as the shards' page limits together.
    private const long MinBytesForHugePages = 16 << 20;

    /// <summary>
    /// The shift that converts a 32-bit reference to a byte offset. References count in units of four bytes, so they
    /// can address 16 GiB.
    /// </summary>
    public const int UnitBits = 2;

    /// <summary>
    /// The size of the readable padding after the last used page, in bytes. The padding prevents an access
    /// violation when a lock-free reader follows an invalid length past the last page.
    /// </summary>
    public const int GuardBytes = 128 << 10;

    private readonly OrderedLock _lock = new();
    // The next page that was never used. Page 0 is never handed out, so that the reference 0 can mean "none".
    private int _nextUnusedPage = 1;
    private int _firstFreePage;

    /// <summary>Reserves the address space for a region.</summary>
    /// <param name="pages">The total number of pages that the region's shards may use.</param>
    /// <param name="pageBytes">The size of a page, in bytes.</param>
    public PageRegion(int pages, int pageBytes)
    {
        PageBytes = pageBytes;
        Memory = new VirtualMemoryRange((pages + 1L) * pageBytes + GuardBytes, pageBytes + GuardBytes);
        if ((long)pages * pageBytes >= MinBytesForHugePages) Memory.PreferHugePages();
        States = new PageState[pages + 1];
    }

    public int PageBytes { get; }

    public VirtualMemoryRange Memory { get; }

    /// <summary>
    /// The bookkeeping of each page, indexed by page number. While a shard rents a page, only that shard modifies the
    /// page's element.
    /// </summary>
    public PageState[] States { get; }

    /// <summary>The number of pages that have ever been rented, which bounds the region's physical memory.</summary>
    public int TouchedPages => Volatile.Read(ref _nextUnusedPage) - 1;

    /// <summary>
    /// Rents an unused memory page to a shard, and returns the page's number. A page is always available, provided that
    /// no shard exceeds its page limit.
    /// </summary>
    /// <param name="owner">The shard's ID. It must be above 0, because free pages have the owner 0.</param>
    public int Rent(short owner)
    {
        using (_lock.Enter())
        {
            if (_firstFreePage == 0)
            {
                Invariant.Assert(_nextUnusedPage < States.Length, "The page limits of the shards fit in their region.");
                Memory.Commit((_nextUnusedPage + 1L) * PageBytes + GuardBytes);
                States[_nextUnusedPage].Owner = owner;
                return _nextUnusedPage++;
            }

            int pageNumber = _firstFreePage;
            Invariant.Assert(States[pageNumber].Owner == 0, "A free page has no owner.");
            _firstFreePage = States[pageNumber].Next;
            States[pageNumber].Owner = owner;
            return pageNumber;
        }
    }

    /// <summary>
    /// Returns a page to the region's free list, and releases its physical memory to the operating system.
    /// </summary>
    public void Return(int pageNumber)
    {
        Invariant.Assert(States[pageNumber].Owner != 0, "A page is returned once.");
        Memory.Decommit((long)pageNumber * PageBytes, PageBytes);
        using (_lock.Enter())
        {
            States[pageNumber] = new PageState { Next = _firstFreePage };
            _firstFreePage = pageNumber;
        }
    }

    /// <summary>Returns all pages of a shard that no longer accesses them.</summary>
    public void ReturnAll(short owner)
    {
        for (int pageNumber = TouchedPages; pageNumber > 0; pageNumber--)
        {
            if (States[pageNumber].Owner == owner) Return(pageNumber);
        }
    }
}
