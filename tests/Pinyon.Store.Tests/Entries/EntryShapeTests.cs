using Pinyon.Store.Entries;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Entries;

public sealed class EntryShapeTests
{
    private readonly SizeClasses _classes = new(64 << 10, 4096);

    [Theory]
    [InlineData(20, 100, 0, 0, 0, 20)]
    [InlineData(20, 100, 1, 0, 0, 24)]
    [InlineData(20, 100, 0, 1, 0, 36)]
    [InlineData(20, 100, 0, 0, 1, 52)]
    [InlineData(20, 100, 1, 1, 1, 56)]
    [InlineData(256, 100, 0, 0, 0, 32)]
    [InlineData(20, 16_384, 0, 0, 0, 32)]
    [InlineData(20, 16_384, 1, 1, 1, 68)]
    public void An_entry_header_contains_only_the_sections_that_its_options_need(
        int key, int value, int flags, int expires, int idle, int head)
    {
        var options = new WriteOptions(1, (uint)flags, expires, idle);

        EntryShape.Create(key, value, in options, _classes).PayloadOffset.ShouldBe(head);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(16_000)]
    [InlineData(16_384)]
    [InlineData(65_000)]
    [InlineData(65_535)]
    [InlineData(1_000_000)]
    [InlineData(StoreOptions.MaxValueBytesLimit)]
    public void The_planned_blocks_hold_a_payload_of_any_length_with_little_waste(int length)
    {
        for (int value = length; value < Math.Min(length + 20_000, StoreOptions.MaxValueBytesLimit + 1); value += 97)
        {
            var shape = EntryShape.Create(30, value, new WriteOptions(1, 1, 1, 1), _classes);
            BlockPlan plan = shape.PlanBlocks(_classes);

            long held = plan.InlineBytes
                + (long)plan.QuarterSegments * EntryShape.GetQuarterSegmentCapacity(_classes)
                + (long)plan.FullSegments * EntryShape.GetFullSegmentCapacity(_classes);
            held.ShouldBe(shape.PayloadLength);
            (shape.PayloadOffset + plan.InlineBytes).ShouldBeLessThanOrEqualTo(_classes.GetBlockBytes(plan.SizeClass));
            plan.GetTotalBytes(_classes).ShouldBeLessThanOrEqualTo(100 + (long)(shape.PayloadLength * 1.07));
        }
    }

    [Fact]
    public void Each_payload_offset_equals_the_total_size_of_the_header_sections()
    {
        for (int state = 0; state <= EntryLayout.StateMask; state++)
        {
            int sum = EntryLayout.SectionsOffset
                + ((state & EntryLayout.ExtendedSection) != 0 ? EntryLayout.ExtendedBytes : 0)
                + ((state & EntryLayout.TimerSection) != 0 ? EntryLayout.TimerBytes : 0)
                + ((state & EntryLayout.IdleSection) != 0 ? EntryLayout.IdleBytes : 0)
                + ((state & EntryLayout.FlagsSection) != 0 ? EntryLayout.FlagsBytes : 0);
            EntryLayout.PayloadOffsets[state].ShouldBe((byte)sum);
        }
    }
}
