using System.Numerics;

namespace Pinyon.Store.Pages;

/// <summary>
/// A shard's slab allocator: allocates memory blocks from pages, each of which is divided into blocks of one size
/// class.
/// </summary>
/// <param name="source">The region from which the allocator rents pages.</param>
/// <param name="classes">The block sizes.</param>
/// <param name="limit">The maximum number of pages that the allocator may hold at a time.</param>
internal sealed unsafe class SlotPages(PageSource source, SizeClasses classes, int limit)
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
    // Each size class has a list of its pages with a free block. A page that becomes empty leaves its size class. A
    // limited number of empty pages stay warm, which means that they retain their physical memory. Other empty pages
    // release their memory to the operating system. The page limit applies to used and warm pages together, because
    // both occupy physical memory.
    //
    // The allocator never evicts. ShardRoom computes the pages that a write needs, and evicts entries before the write
    // allocates.
    //
    // Compaction frees a sparsely used page by moving its blocks to other pages of the same size class. The shard
    // compacts when it needs a page and none is left, or earlier if more than 1/32 of the bytes in used pages are free.
    private const int MinWarmPages = 16;
    private const int LooseShare = 32;
    private const int LooseBytes = 1 << 20;

    private readonly int _pageShift = BitOperations.Log2((uint)classes.PageBytes);
    private readonly byte* _origin = source.Region.Memory.Start;
    private readonly PageState[] _pages = source.Region.States;
    private readonly ClassState[] _classes = new ClassState[classes.Count];
    private readonly ulong[] _slack = new ulong[(classes.Count + 63) / 64];
    private readonly int _warmLimit = Math.Max(MinWarmPages, limit / 16);
    private int _limit = limit;
    private long _freeBytes;
    private int _warm;
    // The page that is being compacted, or 0. Blocks that are freed in this page are not allocated again.
    private int _emptied;

    /// <summary>The number of pages that are currently assigned to a size class.</summary>
    public int PagesInUse { get; private set; }

    /// <summary>The number of empty pages that retain their physical memory for quick reuse.</summary>
    public int WarmPages { get; private set; }

    /// <summary>The number of pages that cannot be compacted because they contain a pinned block.</summary>
    public int PagesInPlace { get; private set; }

    /// <summary>
    /// The number of additional pages that the allocator can use before it reaches its limit, including warm pages.
    /// </summary>
    public int PagesLeft => _limit - PagesInUse;

    public SizeClasses Classes => classes;

    /// <summary>
    /// Whether the used pages contain so much free space that the shard should compact a page instead of using a new
    /// one.
    /// </summary>
    public bool IsLoose =>
        _freeBytes > LooseBytes
        && _freeBytes > (long)PagesInUse * classes.PageBytes / LooseShare
        && SlackestClass() >= 0;

    public int FreeSlots(int sizeClass) => _classes[sizeClass].FreeSlots;

    public int PagesOf(int sizeClass) => _classes[sizeClass].Pages;

    public int ClassOf(uint slot) => _pages[PageOf(slot)].SizeClass;

    /// <summary>
    /// Lowers the allocator's page limit by <paramref name="pages"/>, so that another data structure can use that part
    /// of the memory budget.
    /// </summary>
    /// <returns>False if fewer pages are available. In that case the limit is unchanged.</returns>
    public bool TryWithhold(int pages)
    {
        if (pages > PagesLeft) return false;
        _limit -= pages;
        while (WarmPages > PagesLeft) source.Region.Return(PopWarm());
        return true;
    }

    /// <summary>
    /// Raises the allocator's page limit by <paramref name="pages"/>, undoing <see cref="TryWithhold"/>.
    /// </summary>
    public void GiveBack(int pages) => _limit += pages;

    /// <summary>
    /// Allocates a block of the given size class and returns its reference. The class must have a free block, or a page
    /// must be available.
    /// </summary>
    public uint Allocate(int sizeClass)
    {
        ref ClassState state = ref _classes[sizeClass];
        int number = state.First;
        if (number == 0) number = AddPage(sizeClass);
        ref PageState page = ref _pages[number];
        uint slot = page.FreeSlot;
        if (slot != 0) page.FreeSlot = FirstWord(slot);
        else slot = SlotAt(number, page.Cut++, classes.SlotBytes(sizeClass));

        page.Used++;
        ChangeFreeSlots(sizeClass, -1);
        if (page.Used == classes.SlotsPerPage(sizeClass)) Unlist(number);
        return slot;
    }

    /// <summary>Frees a block. The block's first four bytes are overwritten with a free-list link.</summary>
    public void Free(uint slot)
    {
        int number = PageOf(slot);
        ref PageState page = ref _pages[number];
        FirstWord(slot) = page.FreeSlot;
        page.FreeSlot = slot;
        page.Used--;
        ChangeFreeSlots(page.SizeClass, 1);
        if (page.Used == 0) RemovePage(number);
        else if (!page.IsListed && number != _emptied) List(number);
    }

    /// <summary>
    /// Adjusts the pin count of the page that contains a block. Pass 1 to prevent the page from being compacted, and -1
    /// to undo that.
    /// </summary>
    public void KeepInPlace(uint slot, short change)
    {
        ref PageState page = ref _pages[PageOf(slot)];
        if (page.InPlace == 0) PagesInPlace++;
        page.InPlace += change;
        if (page.InPlace == 0) PagesInPlace--;
    }

    /// <summary>
    /// Starts compacting a page: selects the least used of up to 64 unpinned pages of a size class, and stops
    /// allocating from that page.
    /// </summary>
    /// <param name="sizeClass">The size class. It must have at least one page's worth of free blocks.</param>
    /// <param name="used">
    /// Receives the selected page's allocated blocks. Must have space for all blocks of a page.
    /// </param>
    /// <returns>
    /// The number of blocks that the caller must move and free, or 0 if every examined page is pinned.
    /// </returns>
    public int BeginEmptying(int sizeClass, Span<uint> used)
    {
        const int Sample = 64;
        int best = 0;
        int left = Sample;
        for (int page = _classes[sizeClass].Last; page != 0 && left > 0; page = _pages[page].Previous, left--)
        {
            if (_pages[page].InPlace > 0) continue;
            if (best == 0 || _pages[page].Used < _pages[best].Used) best = page;
        }

        _emptied = best;
        if (best == 0) return 0;
        Unlist(best);
        return UsedSlots(best, used);
    }

    /// <summary>
    /// Finishes the compaction that <see cref="BeginEmptying"/> started. If the page still has allocated blocks, it
    /// becomes available for allocation again.
    /// </summary>
    public void EndEmptying()
    {
        int number = _emptied;
        _emptied = 0;
        if (number != 0 && _pages[number].Used > 0) List(number);
    }

    /// <summary>
    /// Copies the references of a page's allocated blocks to <paramref name="used"/>, and returns their count.
    /// </summary>
    public int UsedSlots(int number, Span<uint> used)
    {
        ref PageState page = ref _pages[number];
        int slotBytes = classes.SlotBytes(page.SizeClass);
        Span<ulong> free = stackalloc ulong[(page.Cut + 63) / 64];
        free.Clear();
        long start = (long)number << _pageShift;
        for (uint slot = page.FreeSlot; slot != 0; slot = FirstWord(slot))
        {
            int index = (int)((((long)slot << PageRegion.UnitBits) - start) / slotBytes);
            free[index / 64] |= 1UL << index;
        }

        int count = 0;
        for (int i = 0; i < page.Cut; i++)
        {
            if ((free[i / 64] & (1UL << i)) == 0) used[count++] = SlotAt(number, i, slotBytes);
        }

        return count;
    }

    /// <summary>
    /// Returns the numbers of the allocator's used pages, grouped by size class. Intended for tests and consistency
    /// checks.
    /// </summary>
    public ILookup<int, int> PagesByClass() =>
        Enumerable.Range(1, _pages.Length - 1)
            .Where(page => _pages[page].Owner == source.Owner && _pages[page].Used > 0)
            .ToLookup(page => (int)_pages[page].SizeClass);

    /// <summary>
    /// Verifies the allocator's counters against the state of its pages, and adds a message to
    /// <paramref name="faults"/> for each inconsistency.
    /// </summary>
    public void Check(ICollection<string> faults)
    {
        int inUse = 0;
        ILookup<int, int> pages = PagesByClass();
        for (int sizeClass = 0; sizeClass < classes.Count; sizeClass++)
        {
            int perPage = classes.SlotsPerPage(sizeClass);
            int[] numbers = [.. pages[sizeClass]];
            int free = numbers.Sum(number => perPage - _pages[number].Used);
            inUse += numbers.Length;
            if (free != FreeSlots(sizeClass)) faults.Add($"class {sizeClass}: wrong free block count");
            if (numbers.Length != PagesOf(sizeClass)) faults.Add($"class {sizeClass}: wrong page count");
            int listed = 0;
            for (int page = _classes[sizeClass].First; page != 0; page = _pages[page].Next) listed++;
            if (listed != numbers.Count(number => _pages[number].Used < perPage))
            {
                faults.Add($"class {sizeClass}: the list of partially filled pages has the wrong length {listed}");
            }
        }

        int inPlace = pages.Sum(numbers => numbers.Count(number => _pages[number].InPlace > 0));
        if (inPlace != PagesInPlace) faults.Add($"{inPlace} pages are pinned, but the count is {PagesInPlace}");
        if (inUse != PagesInUse) faults.Add($"{inUse} pages are in use, but the count is {PagesInUse}");
        if (inUse + WarmPages > _limit) faults.Add($"{inUse + WarmPages} used and warm pages exceed {_limit}");
    }

    private int PageOf(uint slot) => (int)((nuint)slot >> (_pageShift - PageRegion.UnitBits));

    private uint SlotAt(int page, int index, int slotBytes) =>
        (uint)((((long)page << _pageShift) + (long)index * slotBytes) >> PageRegion.UnitBits);

    private ref uint FirstWord(uint slot) => ref *(uint*)(_origin + ((nuint)slot << PageRegion.UnitBits));

    /// <summary>
    /// Returns the size class that is the best candidate for compaction: the entry or segment class with the most
    /// pages' worth of free blocks. Returns −1 if no class has at least one page's worth.
    /// </summary>
    public int SlackestClass()
    {
        int best = -1;
        for (int word = 0; word < _slack.Length; word++)
        {
            for (ulong bits = _slack[word]; bits != 0; bits &= bits - 1)
            {
                int sizeClass = word * 64 + BitOperations.TrailingZeroCount(bits);
                if (best < 0 || Slack(sizeClass) > Slack(best)) best = sizeClass;
            }
        }

        return best;
    }

    private double Slack(int sizeClass) => (double)_classes[sizeClass].FreeSlots / classes.SlotsPerPage(sizeClass);

    private void ChangeFreeSlots(int sizeClass, int change)
    {
        ref ClassState state = ref _classes[sizeClass];
        state.FreeSlots += change;
        _freeBytes += (long)change * classes.SlotBytes(sizeClass);
        // Only entries and quarter-page segments are tracked for compaction. The index compacts its own bucket groups.
        if (sizeClass > classes.QuarterPiece) return;

        ulong bit = 1UL << sizeClass;
        if (state.FreeSlots >= classes.SlotsPerPage(sizeClass)) _slack[sizeClass / 64] |= bit;
        else _slack[sizeClass / 64] &= ~bit;
    }

    private int AddPage(int sizeClass)
    {
        if (PagesLeft <= 0) throw new InvalidOperationException("The allocator has no free page left.");
        int number = WarmPages > 0 ? PopWarm() : source.Region.Take();
        _pages[number] = new PageState { Owner = source.Owner, SizeClass = (short)sizeClass };
        PagesInUse++;
        _classes[sizeClass].Pages++;
        ChangeFreeSlots(sizeClass, classes.SlotsPerPage(sizeClass));
        List(number);
        while (WarmPages > PagesLeft) source.Region.Return(PopWarm());
        return number;
    }

    private void RemovePage(int number)
    {
        ref PageState page = ref _pages[number];
        int sizeClass = page.SizeClass;
        if (page.IsListed) Unlist(number);
        ChangeFreeSlots(sizeClass, -classes.SlotsPerPage(sizeClass));
        _classes[sizeClass].Pages--;
        PagesInUse--;
        if (WarmPages >= _warmLimit)
        {
            source.Region.Return(number);
            return;
        }

        page.Next = _warm;
        _warm = number;
        WarmPages++;
    }

    private int PopWarm()
    {
        int number = _warm;
        _warm = _pages[number].Next;
        WarmPages--;
        return number;
    }

    private void List(int number)
    {
        ref PageState page = ref _pages[number];
        ref ClassState state = ref _classes[page.SizeClass];
        page.IsListed = true;
        page.Previous = 0;
        page.Next = state.First;
        if (state.First == 0) state.Last = number;
        else _pages[state.First].Previous = number;
        state.First = number;
    }

    private void Unlist(int number)
    {
        ref PageState page = ref _pages[number];
        ref ClassState state = ref _classes[page.SizeClass];
        page.IsListed = false;
        if (page.Previous == 0) state.First = page.Next;
        else _pages[page.Previous].Next = page.Next;
        if (page.Next == 0) state.Last = page.Previous;
        else _pages[page.Next].Previous = page.Previous;
    }
}
