using Pinyon.Store.Entries;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Pages;

public sealed class PageRegionTests
{
    private const int PageBytes = 64 << 10;
    private const int PageCount = 1024;

    [Fact]
    public void Renting_commits_memory_only_for_the_used_pages_and_the_guard_area()
    {
        var region = new PageRegion(PageCount, PageBytes);

        region.Return(region.Rent(owner: 1));
        region.Rent(owner: 1);
        region.Rent(owner: 1);

        region.Memory.CommittedLength.ShouldBe(3 * PageBytes + PageRegion.GuardBytes); // with the unused page 0
    }

    // A lock-free reader can see any number as a reference. A failure of this test ends the process.
    [Fact]
    public unsafe void Returned_and_unused_pages_are_either_safe_to_read_or_out_of_range()
    {
        var region = new PageRegion(PageCount, PageBytes);
        var memory = new EntryMemory(region.Memory, new SizeClasses(PageBytes, PageCount));
        region.Return(region.Rent(owner: 1));
        const uint UnitsPerPage = PageBytes >> PageRegion.UnitBits;

        uint reference = UnitsPerPage - 1;
        for (; memory.IsInRange(reference); reference += UnitsPerPage)
        {
            memory.Header(reference).ShouldBe(0u);
            memory.GetAddress(reference)[PageRegion.GuardBytes].ShouldBe((byte)0);
        }

        reference.ShouldBeGreaterThan(2 * UnitsPerPage);
        GC.KeepAlive(region);
    }
}
