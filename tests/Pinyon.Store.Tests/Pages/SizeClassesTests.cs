using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Pages;

public sealed class SizeClassesTests
{
    [Theory]
    [InlineData(64 << 10, 4096, 3, 16)]
    [InlineData(16 << 10, 2048, 3, 16)]
    [InlineData(4 << 10, 200, 15, 8)]
    public void Every_entry_size_maps_to_the_smallest_fitting_block_with_little_waste(
        int pageBytes, int pages, int step, int share)
    {
        var classes = new SizeClasses(pageBytes, pages);
        for (int bytes = 24; bytes <= classes.MaxBlockBytes; bytes++)
        {
            int sizeClass = classes.GetEntryClass(bytes);

            int slot = classes.GetBlockBytes(sizeClass);
            slot.ShouldBeGreaterThanOrEqualTo(bytes);
            if (sizeClass > 0) classes.GetBlockBytes(sizeClass - 1).ShouldBeLessThan(bytes);
            (slot - bytes).ShouldBeLessThanOrEqualTo(Math.Max(Math.Max(step, 8), bytes / share));
            (slot % 4).ShouldBe(0);
        }

        classes.GetEntryClass(classes.MaxBlockBytes).ShouldBe(classes.QuarterSegmentClass - 1);
        classes.GetBlockBytes(classes.GetGroupClass(3)).ShouldBe(3 * SizeClasses.BucketBytes);
    }
}
