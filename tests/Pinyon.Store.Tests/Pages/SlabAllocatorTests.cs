using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Pages;

public sealed class SlabAllocatorTests
{
    private const int PageBytes = 4096;
    private const int Limit = 64;

    private readonly SizeClasses _classes = new(PageBytes, Limit);
    private readonly SlabAllocator _pages;

    public SlabAllocatorTests() =>
        _pages = new SlabAllocator(new PageSource(new PageRegion(Limit, PageBytes), 0), _classes, Limit);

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
        ShouldBeSound($"seed {seed}");
    }

    [Fact]
    public void Compacting_a_fragmented_size_class_frees_a_page()
    {
        int sizeClass = _classes.GetEntryClass(128);
        int slots = 3 * _classes.GetBlocksPerPage(sizeClass);
        uint[] taken = [.. Enumerable.Range(0, slots).Select(_ => _pages.Allocate(sizeClass))];
        for (int i = 0; i < taken.Length; i++)
        {
            if (i % 3 != 0) _pages.Free(taken[i]);
        }

        _pages.FindMostFragmentedClass().ShouldBe(sizeClass);
        uint[] used = new uint[_classes.GetBlocksPerPage(0)];
        int count = _pages.BeginCompaction(sizeClass, used);
        foreach (uint slot in used[..count])
        {
            _pages.Allocate(sizeClass).ShouldNotBe(slot);
            _pages.Free(slot);
        }

        _pages.EndCompaction();

        _pages.PagesInUse.ShouldBe(2);
        ShouldBeSound("after emptying");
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

    private void ShouldBeSound(string where)
    {
        List<string> faults = [];
        _pages.CheckConsistency(faults);
        faults.ShouldBeEmpty(where);
    }
}
