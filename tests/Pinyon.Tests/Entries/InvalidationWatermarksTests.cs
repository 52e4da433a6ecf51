using Pinyon.Entries;
using Pinyon.Routing;

namespace Pinyon.Tests.Entries;

public sealed class InvalidationWatermarksTests
{
    private const int MaxTags = 4096;

    private readonly InvalidationWatermarks _watermarks = new(bytes: MaxTags * InvalidationWatermarks.BytesPerTag);

    [Fact]
    public void GroupWatermark_Raised_InvalidatesEntriesAtOrBelowIt()
    {
        _watermarks.RaiseGroup(10);
        _watermarks.RaiseGroup(5);

        IsInvalidated(10).ShouldBeTrue();
        IsInvalidated(11).ShouldBeFalse();
        IsInvalidated(10, "tree").ShouldBeTrue();
    }

    [Fact]
    public void TagWatermark_Raised_InvalidatesTaggedEntriesAtOrBelowIt()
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
    public void SlotWatermark_Raised_InvalidatesTheSlotsEntriesAtOrBelowIt()
    {
        _watermarks.RaiseSlots(SlotSet.Of([7, 16_383]), 10);

        _watermarks.IsInvalidated(10, "key"u8, slot: 7, tags: default).ShouldBeTrue();
        _watermarks.IsInvalidated(10, "key"u8, slot: 16_383, tags: default).ShouldBeTrue();
        _watermarks.IsInvalidated(11, "key"u8, slot: 7, tags: default).ShouldBeFalse();
        _watermarks.IsInvalidated(10, "key"u8, slot: 8, tags: default).ShouldBeFalse();
    }

    [Fact]
    public void TagWatermarks_BeyondCapacity_OverInvalidateAndAreCounted()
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
    public void Forget_OldAndSweptWatermarks_RemovesThem()
    {
        Raise(1, 10);
        Raise(2, 20);
        Raise(3, 30);
        _watermarks.BeginSweep();

        _watermarks.DropWatermarks(sweptVersion: 20, agedVersion: 10);

        IsInvalidated(1, TagOf(1)).ShouldBeFalse("it was swept, and a tombstone's life has passed");
        IsInvalidated(1, TagOf(2)).ShouldBeTrue("it is too young");
        _watermarks.DropWatermarks(sweptVersion: 20, agedVersion: 30);
        IsInvalidated(1, TagOf(2)).ShouldBeFalse();
        IsInvalidated(1, TagOf(3)).ShouldBeTrue("it was not swept");
    }

    [Fact]
    public void Forget_SharedTagWatermark_StopsInvalidatingOtherTags()
    {
        for (int i = 1; i <= MaxTags + 1; i++) Raise(i, (ulong)i);
        IsInvalidated(1, TagOf(-1)).ShouldBeTrue();
        _watermarks.BeginSweep();

        _watermarks.DropWatermarks(sweptVersion: MaxTags / 4, agedVersion: ulong.MaxValue);

        IsInvalidated(1, TagOf(-1)).ShouldBeFalse();
    }

    private void Raise(int tag, ulong version) => _watermarks.RaiseTag(BitConverter.GetBytes(tag), version);

    private static byte[] TagOf(int tag) => TagList.Encode([new ReadOnlyMemory<byte>(BitConverter.GetBytes(tag))]);

    private bool IsInvalidated(ulong version, byte[] tags) => _watermarks.IsInvalidated(version, "key", tags);

    private bool IsInvalidated(ulong version, params string[] tags) =>
        _watermarks.IsInvalidated(version, "key", TagList.Encode(tags));
}
