using Pinyon.Entries;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Entries;

[Collection(typeof(RunsAlone))]
public sealed class SlotWatermarksTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Each_slot_has_the_highest_version_since_its_last_reset(int seed)
    {
        var random = new Random(seed);
        var watermarks = new SlotWatermarks();
        ulong[] expected = new ulong[KeySlot.Count];
        for (int step = 0; step < 60; step++)
        {
            int count = 1 << random.Next(15);
            var slots = SlotSet.Of(Enumerable.Range(0, count).Select(_ => random.Next(KeySlot.Count)));
            ulong version = (ulong)random.Next(1, 20);
            if (random.Next(5) > 0)
            {
                watermarks.Raise(slots, version);
                foreach (int slot in slots) expected[slot] = Math.Max(expected[slot], version);
            }
            else
            {
                watermarks.Reset(except: slots);
                foreach (int slot in SlotSet.All - slots) expected[slot] = 0;
            }

            Enumerable.Range(0, KeySlot.Count).Select(watermarks.Get).SequenceEqual(expected).ShouldBeTrue();
            watermarks.Any.ShouldBe(expected.Any(each => each != 0));
        }

        watermarks.Reset(except: SlotSet.Empty);
        watermarks.Any.ShouldBeFalse();
    }

    [Fact]
    public void Dropping_scattered_slots_takes_little_memory()
    {
        var watermarks = new InvalidationWatermarks(bytes: 1 << 20);
        SlotSet slots = SlotSet.All.Where(static slot => slot % 3 == 0);
        long allocatedBytes = Allocations.OnThisThread();

        watermarks.RaiseSlots(slots, version: 7);

        (Allocations.OnThisThread() - allocatedBytes).ShouldBeLessThan(32 << 10);
    }
}
