using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

/// <summary>Tests the preference list of a slot, for clusters of any size and weights.</summary>
[Collection(typeof(RunsAlone))]
public sealed class PreferenceListTests(ITestOutputHelper output)
{
    private const int Ranks = 3;

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(20)]
    [InlineData(100)]
    public void Each_rank_of_a_slot_has_a_different_member(int count)
    {
        var table = new SlotTable(Clusters.Weighted(count, i => 1 + (i % 4)));

        for (int slot = 0; slot < KeySlot.Count; slot += 7)
        {
            int[] order = [.. Enumerable.Range(0, Ranks + 1).Select(rank => table.MemberAt(slot, rank))];

            int there = Math.Min(count, Ranks + 1);
            order[..there].Distinct().Count().ShouldBe(there);
            Assert.All(order[..there], number => number.ShouldBeInRange(0, count - 1));
            Assert.All(order[there..], number => number.ShouldBe(SlotTable.None));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [Trait("Tier", "integration")]
    public void Preference_lists_do_not_depend_on_the_order_of_members(int seed)
    {
        MembershipSnapshot members = Clusters.Weighted(17, i => 1 + (i % 3));
        Member[] shuffled = [.. members.Members];
        new Random(seed).Shuffle(shuffled);
        var one = new SlotTable(members);
        var other = new SlotTable(new MembershipSnapshot(shuffled));

        // Query in another order too, because ranks are computed lazily.
        for (int slot = KeySlot.Count - 1; slot >= 0; slot--)
        {
            other.MemberAt(slot, Ranks).ShouldBeGreaterThanOrEqualTo(0);
        }

        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            for (int rank = 0; rank <= Ranks; rank++)
            {
                if (NameAt(other, slot, rank) != NameAt(one, slot, rank)) Assert.Fail($"slot {slot}, rank {rank}");
            }
        }
    }

    [Theory]
    [InlineData(3)]
    [InlineData(25)]
    [InlineData(100)]
    [Trait("Tier", "integration")]
    public void Repeated_rank_lookups_for_100_members_allocate_nothing(int zones)
    {
        var table = new SlotTable(new MembershipSnapshot(
            Clusters.Equal(100).Members.Select((member, i) => member with { Zone = $"zone{i % zones}" })));
        for (int rank = 1; rank <= Ranks; rank++)
        {
            long timeBefore = TimeProvider.System.GetTimestamp();
            for (int slot = 0; slot < KeySlot.Count; slot++)
            {
                table.MemberAt(slot, rank).ShouldNotBe(SlotTable.None);
            }

            output.WriteLine($"rank {rank}: {TimeProvider.System.GetElapsedTime(timeBefore).TotalMilliseconds:0} ms");
        }

        long before = Allocations.OnThisThread();
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            table.MemberAt(slot, slot % (Ranks + 1));
        }

        (Allocations.OnThisThread() - before).ShouldBe(0, "found once for each table");
    }

    private static string NameAt(SlotTable table, int slot, int rank) =>
        table.Members.Members[table.MemberAt(slot, rank)].Name;
}
