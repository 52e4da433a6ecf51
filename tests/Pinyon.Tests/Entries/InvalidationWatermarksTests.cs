using Pinyon.Entries;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Entries;

public sealed class InvalidationWatermarksTests
{
    private const int MaxTags = 4096;

    private readonly HybridClock _clock = new(TimeProvider.System);
    private readonly InvalidationWatermarks _watermarks = new(bytes: MaxTags * InvalidationWatermarks.BytesPerTag);

    [Fact]
    public void A_group_watermark_invalidates_all_entries_up_to_its_version()
    {
        _watermarks.RaiseGroup(10);
        _watermarks.RaiseGroup(5);

        IsInvalidated(10).ShouldBeTrue();
        IsInvalidated(11).ShouldBeFalse();
        IsInvalidated(10, "tree").ShouldBeTrue();
    }

    [Fact]
    public void A_tag_watermark_invalidates_tagged_entries_up_to_its_version()
    {
        _watermarks.RaiseTag("tree"u8, 10);
        _watermarks.RaiseTag("tree"u8, 5);

        IsInvalidated(10).ShouldBeFalse();
        IsInvalidated(10, "tree").ShouldBeTrue();
        IsInvalidated(11, "tree").ShouldBeFalse();
        IsInvalidated(10, "bush", "tree").ShouldBeTrue();
        IsInvalidated(10, "bush").ShouldBeFalse();
    }

    [Fact]
    public void A_slot_watermark_invalidates_entries_of_the_slot_up_to_its_version()
    {
        _watermarks.RaiseSlots(SlotSet.Of([7, 16_383]), 10);

        _watermarks.IsInvalidated(10, "key"u8, slot: 7, tags: default).ShouldBeTrue();
        _watermarks.IsInvalidated(10, "key"u8, slot: 16_383, tags: default).ShouldBeTrue();
        _watermarks.IsInvalidated(11, "key"u8, slot: 7, tags: default).ShouldBeFalse();
        _watermarks.IsInvalidated(10, "key"u8, slot: 8, tags: default).ShouldBeFalse();
    }

    [Fact]
    public void Excess_tag_watermarks_are_merged_conservatively_and_counted()
    {
        for (int i = 1; i <= MaxTags + 1; i++) Raise(i, (ulong)i);

        // The lowest quarter of the watermarks is merged into one that covers all tags without their own.
        for (int i = 1; i <= MaxTags + 1; i++)
        {
            IsInvalidated((ulong)i, TagOf(i)).ShouldBeTrue();
            IsInvalidated((ulong)i + 1, TagOf(i)).ShouldBe(i < MaxTags / 4);
        }

        IsInvalidated(MaxTags / 4, TagOf(-1)).ShouldBeTrue();
        IsInvalidated((MaxTags / 4) + 1, TagOf(-1)).ShouldBeFalse();
        IsInvalidated(1).ShouldBeFalse();
        (_watermarks.MergedCount, _watermarks.TagCount).ShouldBe((MaxTags / 4, MaxTags - (MaxTags / 4) + 1));
    }

    [Fact]
    public void A_forgotten_watermark_rejects_only_old_entries_that_were_read_beforehand()
    {
        Raise(1, 10);
        Raise(2, 20);
        ulong before = _clock.Now;

        _watermarks.Forget(_watermarks.BeginForgetting(10, _clock));

        IsInvalidated(1, TagOf(1)).ShouldBeFalse();
        IsInvalidated(1, TagOf(2)).ShouldBeTrue();
        _watermarks.Forgotten.MayCoverReceivedCopy(10, readAt: before - 1).ShouldBeTrue();
        _watermarks.Forgotten.MayCoverReceivedCopy(11, readAt: before - 1).ShouldBeFalse();
        _watermarks.Forgotten.MayCoverReceivedCopy(10, readAt: _clock.Now).ShouldBeFalse();
    }

    [Fact]
    public void Forgotten_tags_beyond_the_memory_limit_cover_older_loads_with_any_tag()
    {
        var tags = new ForgottenTags();
        tags.Add([new(1, 10)], maxBytes: 4);
        tags.MayCover(10, TagOf(-1)).ShouldBeFalse();

        tags.Add([new(2, 20)], maxBytes: 4);

        tags.MayCover(10, TagOf(-1)).ShouldBeTrue();
        tags.MayCover(11, TagOf(-1)).ShouldBeFalse();
    }

    [Fact]
    public void Long_unrelated_prefixes_stay_within_the_memory_limit()
    {
        const int MaxBytes = 768 << 10;
        var random = new Random(1);
        var watermarks = new InvalidationWatermarks(MaxBytes);
        var prefix = new byte[CacheGroup.MaxPrefixLength];

        for (ulong version = 1; version <= 5000; version++)
        {
            random.NextBytes(prefix);
            watermarks.RaisePrefix(prefix, version);
        }

        int[] lengths = [.. watermarks.GetPrefixes().Select(watermark => watermark.Key.Length)];
        lengths.Sum(length => 160 + (2 * length)).ShouldBeLessThanOrEqualTo(MaxBytes);
        lengths.ShouldNotContain(0);
    }

    [Fact]
    public void Forgetting_the_merged_tag_watermark_stops_invalidating_unrelated_tags()
    {
        for (int i = 1; i <= MaxTags + 1; i++) Raise(i, (ulong)i);
        IsInvalidated(1, TagOf(-1)).ShouldBeTrue();

        _watermarks.Forget(_watermarks.BeginForgetting(MaxTags / 4, _clock));

        IsInvalidated(1, TagOf(-1)).ShouldBeFalse();
    }

    private void Raise(int tag, ulong version) => _watermarks.RaiseTag(BitConverter.GetBytes(tag), version);

    private static byte[] TagOf(int tag) => TagList.Encode([new ReadOnlyMemory<byte>(BitConverter.GetBytes(tag))]);

    private bool IsInvalidated(ulong version, byte[] tags) => _watermarks.IsInvalidated(version, "key", tags);

    private bool IsInvalidated(ulong version, params string[] tags) =>
        _watermarks.IsInvalidated(version, "key", TagList.Encode(tags));
}
