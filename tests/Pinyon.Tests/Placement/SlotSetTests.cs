using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

public sealed class SlotSetTests
{
    private const int Last = KeySlot.Count - 1;

    private static readonly SlotSet Left = SlotSet.Of([0, 63, 64, Last]);

    private static readonly SlotSet Right = SlotSet.Of([63, 100, Last]);

    [Fact]
    public void The_operators_return_the_intersection_and_union_and_difference()
    {
        (Left & Right).Slots().ShouldBe([63, Last]);
        (Left | Right).Slots().ShouldBe([0, 63, 64, 100, Last]);
        (Left - Right).Slots().ShouldBe([0, 64]);
        (Left & SlotSet.Empty).IsEmpty.ShouldBeTrue();
        (SlotSet.All - SlotSet.Empty).Count.ShouldBe(KeySlot.Count);
    }

    [Fact]
    public void Small_and_large_sets_combine_like_ordinary_sets()
    {
        var random = new Random(1);
        int[] slots = [.. Enumerable.Range(0, 200).Select(i => Last - (i * 80))];
        int[][] sets = [.. ((int[])[0, 1, 40, 64, 65, 100, 199, 200]).Select(count =>
        {
            random.Shuffle(slots);
            return slots[..count];
        })];

        foreach ((int[] left, int[] right) in sets.SelectMany(_ => sets, ValueTuple.Create))
        {
            var one = SlotSet.Of(left);
            var other = SlotSet.Of(right);
            one.Slots().ShouldBe(left.Order());
            (one & other).ShouldBe(SlotSet.Of(left.Intersect(right)));
            (one | other).ShouldBe(SlotSet.Of(left.Union(right)));
            (one - other).ShouldBe(SlotSet.Of(left.Except(right)));
            (one ^ other).ShouldBe(SlotSet.Of(left.Except(right).Union(right.Except(left))));
            one.Overlaps(other).ShouldBe(left.Intersect(right).Any());
            one.Equals(other).ShouldBe(left == right);
        }
    }

    [Fact]
    public void Where_returns_the_slots_that_match_the_predicate()
    {
        SlotSet odd = Left.Where(slot => slot % 2 != 0);

        odd.Slots().ShouldBe([63, Last]);
        odd.Count.ShouldBe(2);
    }

    [Fact]
    public void A_set_round_trips_through_bytes_and_invalid_bytes_give_an_empty_set()
    {
        SlotSet.FromBytes(Left.AsBytes()).Slots().ShouldBe(Left.Slots());
        SlotSet.FromBytes(new byte[7]).IsEmpty.ShouldBeTrue();
    }
}
