using Pinyon.Entries;
using Pinyon.Routing;

namespace Pinyon.Tests.Entries;

public sealed class EntryFloorsTests
{
    private const int MaxTags = 4096;

    private readonly InvalidationWatermarks _floors = new(bytes: MaxTags * InvalidationWatermarks.BytesPerTag);

    [Fact]
    public void GroupFloor_HidesWhatIsNotAboveIt()
    {
        _floors.RaiseGroup(10);
        _floors.RaiseGroup(5);

        Hides(10).ShouldBeTrue();
        Hides(11).ShouldBeFalse();
        Hides(10, "tree").ShouldBeTrue();
    }

    [Fact]
    public void TagFloor_HidesWhatHasTheTagAndIsNotAboveIt()
    {
        _floors.RaiseTag("tree"u8, 10);
        _floors.RaiseTag("tree"u8, 5);

        Hides(10).ShouldBeFalse();
        Hides(10, "tree").ShouldBeTrue();
        Hides(11, "tree").ShouldBeFalse();
        Hides(10, "bush", "tree").ShouldBeTrue();
        Hides(10, "bush").ShouldBeFalse();
    }

    [Fact]
    public void SlotFloor_HidesWhatIsInTheSlotAndNotAboveIt()
    {
        _floors.RaiseSlots(SlotSet.Of([7, 16_383]), 10);

        _floors.IsInvalidated(10, slot: 7, tags: default).ShouldBeTrue();
        _floors.IsInvalidated(10, slot: 16_383, tags: default).ShouldBeTrue();
        _floors.IsInvalidated(11, slot: 7, tags: default).ShouldBeFalse();
        _floors.IsInvalidated(10, slot: 8, tags: default).ShouldBeFalse();
    }

    [Fact]
    public void TagFloors_MoreThanTheTableHolds_HideTooMuchRatherThanTooLittleAndAreCounted()
    {
        for (int i = 1; i <= MaxTags + 1; i++) Raise(i, (ulong)i);

        // The lowest quarter of the watermarks is merged into one that covers all tags without their own.
        for (int i = 1; i <= MaxTags + 1; i++)
        {
            Hides((ulong)i, TagOf(i)).ShouldBeTrue();
            Hides((ulong)i + 1, TagOf(i)).ShouldBe(i < MaxTags / 4);
        }

        Hides(MaxTags / 4, TagOf(-1)).ShouldBeTrue();
        Hides((MaxTags / 4) + 1, TagOf(-1)).ShouldBeFalse();
        Hides(1).ShouldBeFalse();
        (_floors.MergedCount, _floors.TagCount).ShouldBe((MaxTags / 4, MaxTags - (MaxTags / 4) + 1));
    }

    [Fact]
    public void Forget_OfFloors_TakesThoseThatAreSweptAndOld()
    {
        Raise(1, 10);
        Raise(2, 20);
        Raise(3, 30);

        _floors.DropTagWatermarks(sweptVersion: 20, agedVersion: 10);

        Hides(1, TagOf(1)).ShouldBeFalse("it was swept, and a tombstone's life has passed");
        Hides(1, TagOf(2)).ShouldBeTrue("it is too young");
        _floors.DropTagWatermarks(sweptVersion: 20, agedVersion: 30);
        Hides(1, TagOf(2)).ShouldBeFalse();
        Hides(1, TagOf(3)).ShouldBeTrue("it was not swept");
    }

    [Fact]
    public void Forget_OfTheFloorForAllOthers_HidesThemNoLonger()
    {
        for (int i = 1; i <= MaxTags + 1; i++) Raise(i, (ulong)i);
        Hides(1, TagOf(-1)).ShouldBeTrue();

        _floors.DropTagWatermarks(sweptVersion: MaxTags / 4, agedVersion: ulong.MaxValue);

        Hides(1, TagOf(-1)).ShouldBeFalse();
    }

    private void Raise(int tag, ulong version) => _floors.RaiseTag(BitConverter.GetBytes(tag), version);

    private static byte[] TagOf(int tag) => TagList.Encode([new ReadOnlyMemory<byte>(BitConverter.GetBytes(tag))]);

    private bool Hides(ulong version, byte[] tags) => _floors.IsInvalidated(version, slot: 0, tags);

    private bool Hides(ulong version, params string[] tags) =>
        _floors.IsInvalidated(version, slot: 0, TagList.Encode(tags));
}
