using System.Numerics;
using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>
/// A shard's slab allocator: allocates memory blocks from pages, each of which is divided into blocks of one size
/// class.
/// </summary>
/// <param name="source">The region from which the allocator rents pages.</param>
/// <param name="classes">The block sizes.</param>
/// <param name="maxPages">The maximum number of pages that the allocator may hold at a time.</param>
internal sealed unsafe class SlabAllocator(PageSource source, SizeClasses classes, int maxPages)
{
    // Each page is filled from its start as blocks are needed. Freed blocks form a free list per page, linked through
    // their first four bytes.
    //
    //   page  0        1          2          3
    //        ┌────────┬──────────┬──────────┬──────────┬──
    //        │ unused │ ▓▓░▓▓▓▓▓ │ ▓▓▓▓▓▓▓▓ │ ▓▓▓░     │
    //        └────────┴──────────┴──────────┴──────────┴──
    //                   120 B      full       24 B
    //
    // Each size class has a list of its pages with a free block. A page that becomes empty leaves its size class, and
    // stays warm, which means that it retains its physical memory: the next large value would otherwise cause a page
    // fault for each 4 KB. Beyond a reserve, a warm page releases its memory to the operating system when it has been
    // unused from one tick to the next. The page limit applies to used and warm pages together, because both occupy
    // physical memory.
    //
    // The allocator never evicts. SpaceReclaimer computes the pages that a write needs, and evicts entries before the
    // write allocates.
    //
    // Compaction frees a sparsely used page by moving its blocks to other pages of the same size class. The shard
    // compacts when it needs a page and none is left, or earlier if more than 1/32 of the bytes in used pages are free.
    private const int MinWarmPages = 16;
    private const int WarmPagesDivisor = 16;

    /// <summary>The most warm pages beyond the reserve. It bounds the time for which a tick holds the lock.</summary>
    private const int MaxExtraWarmPages = 512;

    private const int FragmentationDivisor = 32;
    private const int MinFragmentedBytes = 1 << 20;

    private readonly int _pageShift = BitOperations.Log2((uint)classes.PageBytes);
    private readonly byte* _origin = source.Region.Memory.Start;
    private readonly PageState[] _pages = source.Region.States;
    private readonly SizeClassState[] _classes = new SizeClassState[classes.Count];
    private readonly ulong[] _compactableClasses = new ulong[(classes.Count + 63) / 64];
    private int _maxPages = maxPages;
    private long _freeBytes;
    private int _firstWarmPage;
    private int _fewestWarmPages; // The lowest value of WarmPages since the last tick.
    // The page that is being compacted, or 0. Blocks that are freed in this page are not allocated again.
    private int _compactingPage;

    /// <summary>The number of pages that are currently assigned to a size class.</summary>
    public int PagesInUse { get; private set; }

    /// <summary>The number of empty pages that retain their physical memory for quick reuse.</summary>
    public int WarmPages { get; private set; }

    /// <summary>The number of pages that cannot be compacted because they contain a pinned block.</summary>
    public int PinnedPages { get; private set; }

    /// <summary>
    /// The number of additional pages that the allocator can use before it reaches its page limit. Empty pages that the
    /// allocator retains for reuse count as available.
    /// </summary>
    public int AvailablePages => _maxPages - PagesInUse;

    public SizeClasses Classes => classes;

    /// <summary>
    /// Whether the used pages contain so much free space that the shard should compact a page instead of using a new
    /// one.
    /// </summary>
    public bool IsFragmented =>
        _freeBytes > MinFragmentedBytes
        && _freeBytes > (long)PagesInUse * classes.PageBytes / FragmentationDivisor
        && FindMostFragmentedClass() >= 0;

    private int ReservedWarmPages => Math.Max(MinWarmPages, _maxPages / WarmPagesDivisor);

    public int GetFreeBlockCount(int sizeClass) => _classes[sizeClass].FreeBlocks;

    public int GetPageCount(int sizeClass) => _classes[sizeClass].PageCount;

    public int GetSizeClass(uint block) => GetPage(GetPageNumber(block)).SizeClass;

    /// <summary>
    /// Lowers the allocator's page limit by <paramref name="pages"/>, so that another data structure can use that part
    /// of the memory budget.
    /// </summary>
    /// <returns>False if fewer pages are available. In that case the limit is unchanged.</returns>
    public bool TryReservePages(int pages)
    {
        if (pages > AvailablePages) return false;
        _maxPages -= pages;
        while (WarmPages > AvailablePages) source.Region.Return(PopWarm());
        return true;
    }

    /// <summary>
    /// Raises the allocator's page limit by <paramref name="pages"/>, undoing <see cref="TryReservePages"/>.
    /// </summary>
    public void UnreservePages(int pages) => _maxPages += pages;

    /// <summary>Releases the warm pages beyond the reserve that no write has needed since the previous call.</summary>
    public void ReleaseUnusedPages()
    {
        int unusedPages = Math.Min(_fewestWarmPages - ReservedWarmPages, MaxExtraWarmPages);
        for (int i = 0; i < unusedPages; i++) source.Region.Return(PopWarm());
        _fewestWarmPages = WarmPages;
    }

    /// <summary>
    /// Allocates a block of the given size class and returns its reference. The class must have a free block, or a page
    /// must be available.
    /// </summary>
    public uint Allocate(int sizeClass)
    {
        ref SizeClassState state = ref _classes[sizeClass];
        int pageNumber = state.FirstPage;
        if (pageNumber == 0) pageNumber = AddPage(sizeClass);
        ref PageState page = ref GetPage(pageNumber);
        Invariant.Assert(page.SizeClass == sizeClass, "A size class lists only its own pages.");
        uint block = page.FirstFreeBlock;
        if (block != 0) page.FirstFreeBlock = FreeListLink(block);
        else block = GetBlock(pageNumber, page.InitializedBlocks++, classes.GetBlockBytes(sizeClass));

        page.UsedBlocks++;
        AdjustFreeBlocks(sizeClass, -1);
        if (page.UsedBlocks == classes.GetBlocksPerPage(sizeClass)) UnlinkPage(pageNumber);
        return block;
    }

    /// <summary>Frees a block. The block's first four bytes are overwritten with a free-list link.</summary>
    public void Free(uint block)
    {
        int pageNumber = GetPageNumber(block);
        ref PageState page = ref GetPage(pageNumber);
        Invariant.Assert(page.UsedBlocks > 0 && page.FirstFreeBlock != block, "Only an allocated block is freed.");
        if (Poison.IsEnabled) Poison.Free(GetBytesAfterLink(block, page.SizeClass));
        FreeListLink(block) = page.FirstFreeBlock;
        page.FirstFreeBlock = block;
        page.UsedBlocks--;
        AdjustFreeBlocks(page.SizeClass, 1);
        if (page.UsedBlocks == 0) RemovePage(pageNumber);
        else if (!page.IsListed && pageNumber != _compactingPage) LinkPage(pageNumber);
    }

    /// <summary>
    /// Adjusts the pin count of the page that contains a block. Pass 1 to prevent the page from being compacted, and -1
    /// to undo that.
    /// </summary>
    public void AdjustPinCount(uint block, short delta)
    {
        ref PageState page = ref GetPage(GetPageNumber(block));
        Invariant.Assert(page.PinCount + delta >= 0, "Only a pinned block is unpinned.");
        if (page.PinCount == 0) PinnedPages++;
        page.PinCount += delta;
        if (page.PinCount == 0) PinnedPages--;
    }

    /// <summary>
    /// Starts compacting a page: selects the least used of up to 64 unpinned pages of a size class, and stops
    /// allocating from that page. The compaction ends when the caller has freed the page's last block.
    /// </summary>
    /// <param name="sizeClass">The size class. It must have at least one page's worth of free blocks.</param>
    /// <param name="used">
    /// Receives the selected page's allocated blocks. Must have space for all blocks of a page.
    /// </param>
    /// <returns>
    /// The number of blocks that the caller must move and free, or 0 if every examined page is pinned.
    /// </returns>
    public int BeginCompaction(int sizeClass, Span<uint> used)
    {
        const int MaxPagesExamined = 64;
        Invariant.Assert(_compactingPage == 0, "A compaction empties its page before the next one begins.");
        int best = 0;
        int remaining = MaxPagesExamined;
        for (int page = _classes[sizeClass].LastPage;
            page != 0 && remaining > 0;
            page = GetPage(page).Previous, remaining--)
        {
            if (GetPage(page).PinCount > 0) continue;
            if (best == 0 || GetPage(page).UsedBlocks < GetPage(best).UsedBlocks) best = page;
        }

        _compactingPage = best;
        if (best == 0) return 0;
        UnlinkPage(best);
        return CopyUsedBlocks(best, used);
    }

    /// <summary>
    /// Copies the references of a page's allocated blocks to <paramref name="used"/>, and returns their count.
    /// </summary>
    public int CopyUsedBlocks(int pageNumber, Span<uint> used)
    {
        ref PageState page = ref GetPage(pageNumber);
        int blockBytes = classes.GetBlockBytes(page.SizeClass);
        Span<ulong> free = stackalloc ulong[(page.InitializedBlocks + 63) / 64];
        free.Clear();
        long start = (long)pageNumber << _pageShift;
        for (uint block = page.FirstFreeBlock; block != 0; block = FreeListLink(block))
        {
            int index = (int)((((long)block << PageRegion.UnitBits) - start) / blockBytes);
            free[index / 64] |= 1UL << index;
        }

        int count = 0;
        for (int i = 0; i < page.InitializedBlocks; i++)
        {
            if ((free[i / 64] & (1UL << i)) == 0) used[count++] = GetBlock(pageNumber, i, blockBytes);
        }

        return count;
    }

    /// <summary>
    /// Returns the indexes of the allocator's used pages, grouped by size class. Intended for tests and consistency
    /// checks.
    /// </summary>
    public ILookup<int, int> GetPagesByClass() =>
        Enumerable.Range(1, _pages.Length - 1)
            .Where(page => _pages[page].Owner == source.Owner && _pages[page].UsedBlocks > 0)
            .ToLookup(page => (int)_pages[page].SizeClass);

    /// <summary>
    /// Verifies the allocator's counters against the state of its pages, and adds a message to
    /// <paramref name="errors"/> for each inconsistency.
    /// </summary>
    public void CheckConsistency(ICollection<string> errors)
    {
        int inUse = 0;
        ILookup<int, int> pages = GetPagesByClass();
        for (int sizeClass = 0; sizeClass < classes.Count; sizeClass++)
        {
            int perPage = classes.GetBlocksPerPage(sizeClass);
            int[] pageNumbers = [.. pages[sizeClass]];
            int free = pageNumbers.Sum(pageNumber => perPage - _pages[pageNumber].UsedBlocks);
            inUse += pageNumbers.Length;
            if (free != GetFreeBlockCount(sizeClass)) errors.Add($"class {sizeClass}: wrong free block count");
            if (pageNumbers.Length != GetPageCount(sizeClass)) errors.Add($"class {sizeClass}: wrong page count");
            int listed = 0;
            for (int page = _classes[sizeClass].FirstPage; page != 0; page = _pages[page].Next) listed++;
            if (listed != pageNumbers.Count(pageNumber => _pages[pageNumber].UsedBlocks < perPage))
            {
                errors.Add($"class {sizeClass}: the list of partially filled pages has the wrong length {listed}");
            }
        }

        int pinned = pages.Sum(pageNumbers => pageNumbers.Count(pageNumber => _pages[pageNumber].PinCount > 0));
        if (pinned != PinnedPages) errors.Add($"{pinned} pages are pinned, but the count is {PinnedPages}");
        if (_compactingPage != 0) errors.Add($"the compaction of page {_compactingPage} has not ended");
        if (inUse != PagesInUse) errors.Add($"{inUse} pages are in use, but the count is {PagesInUse}");
        if (inUse + WarmPages > _maxPages) errors.Add($"{inUse + WarmPages} used and warm pages exceed {_maxPages}");
    }

    private ref PageState GetPage(int pageNumber)
    {
        ref PageState page = ref _pages[pageNumber];
        Invariant.Assert(page.Owner == source.Owner, "A shard owns each page that it touches.");
        return ref page;
    }

    private int GetPageNumber(uint block) => (int)((nuint)block >> (_pageShift - PageRegion.UnitBits));

    private uint GetBlock(int page, int index, int blockBytes) =>
        (uint)((((long)page << _pageShift) + (long)index * blockBytes) >> PageRegion.UnitBits);

    private ref uint FreeListLink(uint block) => ref *(uint*)(_origin + ((nuint)block << PageRegion.UnitBits));

    private Span<byte> GetBytesAfterLink(uint block, int sizeClass) => new(
        _origin + ((nuint)block << PageRegion.UnitBits) + sizeof(uint),
        classes.GetBlockBytes(sizeClass) - sizeof(uint));

    /// <summary>
    /// Returns the size class whose compaction would free the most pages, judged by its number of free blocks. The size
    /// classes of the hash index are not considered. Returns −1 if no class has enough free blocks to free a page.
    /// </summary>
    public int FindMostFragmentedClass()
    {
        int best = -1;
        for (int word = 0; word < _compactableClasses.Length; word++)
        {
            for (ulong bits = _compactableClasses[word]; bits != 0; bits &= bits - 1)
            {
                int sizeClass = word * 64 + BitOperations.TrailingZeroCount(bits);
                if (best < 0 || GetFreePageEquivalent(sizeClass) > GetFreePageEquivalent(best)) best = sizeClass;
            }
        }

        return best;
    }

    private double GetFreePageEquivalent(int sizeClass) =>
        (double)_classes[sizeClass].FreeBlocks / classes.GetBlocksPerPage(sizeClass);

    private void AdjustFreeBlocks(int sizeClass, int delta)
    {
        ref SizeClassState state = ref _classes[sizeClass];
        state.FreeBlocks += delta;
        _freeBytes += (long)delta * classes.GetBlockBytes(sizeClass);
        // Do not mark the remaining size classes as compactable. A full-page segment leaves no free space in its page,
        // and the hash index compacts its own blocks.
        if (sizeClass > classes.QuarterSegmentClass) return;

        ulong bit = 1UL << sizeClass;
        if (state.FreeBlocks >= classes.GetBlocksPerPage(sizeClass)) _compactableClasses[sizeClass / 64] |= bit;
        else _compactableClasses[sizeClass / 64] &= ~bit;
    }

    private int AddPage(int sizeClass)
    {
        if (AvailablePages <= 0) throw new InvalidOperationException("The allocator has no free page left.");
        int pageNumber = WarmPages > 0 ? PopWarm() : source.Region.Rent(source.Owner);
        GetPage(pageNumber) = new PageState { Owner = source.Owner, SizeClass = (short)sizeClass };
        PagesInUse++;
        _classes[sizeClass].PageCount++;
        AdjustFreeBlocks(sizeClass, classes.GetBlocksPerPage(sizeClass));
        LinkPage(pageNumber);
        while (WarmPages > AvailablePages) source.Region.Return(PopWarm());
        return pageNumber;
    }

    // Another shard can rent the page as soon as the region has it back, so the allocator must not remember the page.
    private void RemovePage(int pageNumber)
    {
        if (pageNumber == _compactingPage) _compactingPage = 0;
        ref PageState page = ref GetPage(pageNumber);
        Invariant.Assert(page.PinCount == 0, "A pinned block is not freed.");
        int sizeClass = page.SizeClass;
        if (page.IsListed) UnlinkPage(pageNumber);
        AdjustFreeBlocks(sizeClass, -classes.GetBlocksPerPage(sizeClass));
        _classes[sizeClass].PageCount--;
        PagesInUse--;
        if (WarmPages >= ReservedWarmPages + MaxExtraWarmPages)
        {
            source.Region.Return(pageNumber);
            return;
        }

        page.Next = _firstWarmPage;
        _firstWarmPage = pageNumber;
        WarmPages++;
    }

    private int PopWarm()
    {
        int pageNumber = _firstWarmPage;
        ref PageState page = ref GetPage(pageNumber);
        Invariant.Assert(page.UsedBlocks == 0, "A warm page is empty.");
        _firstWarmPage = page.Next;
        WarmPages--;
        _fewestWarmPages = Math.Min(_fewestWarmPages, WarmPages);
        return pageNumber;
    }

    private void LinkPage(int pageNumber)
    {
        ref PageState page = ref GetPage(pageNumber);
        ref SizeClassState state = ref _classes[page.SizeClass];
        page.IsListed = true;
        page.Previous = 0;
        page.Next = state.FirstPage;
        if (state.FirstPage == 0) state.LastPage = pageNumber;
        else GetPage(state.FirstPage).Previous = pageNumber;
        state.FirstPage = pageNumber;
    }

    private void UnlinkPage(int pageNumber)
    {
        ref PageState page = ref GetPage(pageNumber);
        ref SizeClassState state = ref _classes[page.SizeClass];
        page.IsListed = false;
        if (page.Previous == 0) state.FirstPage = page.Next;
        else GetPage(page.Previous).Next = page.Next;
        if (page.Next == 0) state.LastPage = page.Previous;
        else GetPage(page.Next).Previous = page.Previous;
    }
}

/// <summary>
/// The memory region from which a shard rents its pages, and the ID that marks pages in that region as owned by the
/// shard.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PageSource(PageRegion Region, short Owner);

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
