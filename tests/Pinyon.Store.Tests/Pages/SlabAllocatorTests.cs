using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Pages;

public sealed class SlabAllocatorTests
{
    private const int PageBytes = 4096;
    private const int Limit = 64;

    private readonly SizeClasses _classes = new(PageBytes, Limit);
    private readonly SlabAllocator _pages;

    public SlabAllocatorTests() =>
        _pages = new SlabAllocator(new PageSource(new PageRegion(Limit, PageBytes), 1), _classes, Limit);

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 10)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Randomly_allocated_and_freed_blocks_never_overlap_or_leak(int seed)
    {
        var random = new Random(seed);
        List<uint> taken = [];
        for (int step = 0; step < 3000; step++)
        {
            int sizeClass = random.Next(_classes.Count);
            if (random.Next(5) < 3 && (_pages.GetFreeBlockCount(sizeClass) > 0 || _pages.AvailablePages > 0))
            {
                taken.Add(_pages.Allocate(sizeClass));
                _pages.GetSizeClass(taken[^1]).ShouldBe(sizeClass);
            }
            else if (taken.Count > 0)
            {
                int index = random.Next(taken.Count);
                _pages.Free(taken[index]);
                taken.RemoveAt(index);
            }
        }

        ShouldBeApart(taken, $"seed {seed}");
        taken.ForEach(_pages.Free);
        _pages.PagesInUse.ShouldBe(0, $"seed {seed}");
        _pages.AvailablePages.ShouldBe(Limit, $"seed {seed}");
        ShouldBeSound(_pages, $"seed {seed}");
    }

    [Fact]
    public void Compacting_a_fragmented_size_class_frees_a_page()
    {
        int sizeClass = Fragment(_pages);
        _pages.FindMostFragmentedClass().ShouldBe(sizeClass);

        MoveBlocksOfOnePage(_pages, sizeClass);

        _pages.PagesInUse.ShouldBe(2);
        ShouldBeSound(_pages, "after emptying");
    }

    [Fact]
    public void A_page_that_compaction_returns_to_the_region_belongs_only_to_the_shard_that_rents_it_next()
    {
        var region = new PageRegion(2 * Limit, PageBytes);
        var first = new SlabAllocator(new PageSource(region, 1), _classes, Limit);
        var second = new SlabAllocator(new PageSource(region, 2), _classes, Limit);
        int sizeClass = Fragment(first);
        FillWarmPages(first);
        Tick(first, times: 2);

        uint[] moved = MoveBlocksOfOnePage(first, sizeClass);
        Tick(first, times: 2);
        uint rented = second.Allocate(sizeClass);

        moved.ShouldContain(rented);
        ShouldBeSound(first, "the first shard");
        ShouldBeSound(second, "the second shard");
    }

    [Fact]
    public void A_compacted_page_reuses_its_freed_blocks_when_it_is_filled_again()
    {
        uint[] moved = MoveBlocksOfOnePage(_pages, Fragment(_pages));
        int sizeClass = _classes.QuarterSegmentClass;
        uint[] blocks = Allocate(_pages, sizeClass, _classes.GetBlocksPerPage(sizeClass));
        moved.ShouldContain(blocks[0]);

        _pages.Free(blocks[1]);

        _pages.Allocate(sizeClass).ShouldBe(blocks[1]);
    }

    [Fact]
    public void Reserving_more_pages_than_are_available_fails_and_changes_nothing()
    {
        _pages.Allocate(0);

        _pages.TryReservePages(Limit).ShouldBeFalse();
        _pages.AvailablePages.ShouldBe(Limit - 1);
        _pages.TryReservePages(Limit - 1).ShouldBeTrue();
        _pages.AvailablePages.ShouldBe(0);
        _pages.UnreservePages(Limit - 1);
        _pages.AvailablePages.ShouldBe(Limit - 1);
    }

    [Fact]
    public void Empty_pages_stay_warm_while_writes_need_them_and_are_released_after_an_idle_tick()
    {
        for (int i = 0; i < 3; i++)
        {
            FillWarmPages(_pages);
            Tick(_pages, times: 1);
            _pages.WarmPages.ShouldBe(Limit / 2);
        }

        Tick(_pages, times: 1);

        _pages.WarmPages.ShouldBe(16);
        ShouldBeSound(_pages, "after releasing");
    }

    private static uint[] Allocate(SlabAllocator pages, int sizeClass, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => pages.Allocate(sizeClass))];

    // Leaves three pages with a quarter of their blocks in use, including the first, and returns their size class.
    private int Fragment(SlabAllocator pages)
    {
        int sizeClass = _classes.GetEntryClass(128);
        int perPage = _classes.GetBlocksPerPage(sizeClass);
        uint[] blocks = Allocate(pages, sizeClass, 3 * perPage);
        for (int i = 0; i < blocks.Length; i++)
        {
            if (i % perPage % 4 != 0) pages.Free(blocks[i]);
        }

        return sizeClass;
    }

    private static void Tick(SlabAllocator pages, int times)
    {
        for (int i = 0; i < times; i++) pages.ReleaseUnusedPages();
    }

    private void FillWarmPages(SlabAllocator pages) =>
        Array.ForEach(Allocate(pages, _classes.FullSegmentClass, Limit / 2), pages.Free);

    private uint[] MoveBlocksOfOnePage(SlabAllocator pages, int sizeClass)
    {
        uint[] buffer = new uint[_classes.GetBlocksPerPage(0)];
        uint[] used = buffer[..pages.BeginCompaction(sizeClass, buffer)];
        foreach (uint block in used)
        {
            used.ShouldNotContain(pages.Allocate(sizeClass));
            pages.Free(block);
        }

        return used;
    }

    private void ShouldBeApart(List<uint> taken, string where)
    {
        long end = 0;
        foreach (uint slot in taken.Order())
        {
            long start = (long)slot << PageRegion.UnitBits;
            start.ShouldBeGreaterThanOrEqualTo(Math.Max(end, PageBytes), where);
            end = start + _classes.GetBlockBytes(_pages.GetSizeClass(slot));
        }
    }

    private static void ShouldBeSound(SlabAllocator pages, string where)
    {
        List<string> faults = [];
        pages.CheckConsistency(faults);
        faults.ShouldBeEmpty(where);
    }
}
