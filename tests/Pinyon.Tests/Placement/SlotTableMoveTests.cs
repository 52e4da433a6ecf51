using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

/// <summary>
/// Tests which slots a join or a leave moves. Comparing the tables with and without a member covers both.
/// </summary>
public sealed class SlotTableMoveTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(20)]
    [InlineData(100)]
    public void Without_a_load_cap_a_leave_moves_only_the_slots_of_the_leaving_member(int count)
    {
        MembershipSnapshot members = Clusters.Equal(count);

        SlotMovement moves = Moves(members, members.Members[count / 2].Name, CappedRing.Uncapped);

        moves.Unavoidable.ShouldBeGreaterThan(0);
        moves.Moved.ShouldBe(moves.Unavoidable);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(19)]
    [InlineData(99)]
    public void Without_a_load_cap_a_join_moves_slots_only_to_the_new_member(int count)
    {
        var before = new SlotTable(Clusters.Equal(count), CappedRing.Uncapped);
        var after = new SlotTable(before.Members.With("joiner"), CappedRing.Uncapped);

        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            string owner = SlotMovement.NameOfOwner(after, slot);
            owner.ShouldBeOneOf(SlotMovement.NameOfOwner(before, slot), "joiner");
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_leave_among_weighted_members_moves_at_most_20_percent_extra_slots(int seed)
    {
        var random = new Random(seed);
        MembershipSnapshot members = Clusters.Weighted(random.Next(3, 50), _ => random.Next(1, 5), $"w{seed}-");

        double worst = SlotMovement.OfEveryLeave(members).Max(moves => moves.Ratio);
        worst.ShouldBeLessThanOrEqualTo(1.2, $"seed {seed}, {members.Members.Length} members");
    }

    // A light member of a large cluster owns so few slots that a handful of others is more than a fifth of them; all
    // leaves together keep the bound.
    [Fact]
    public void Leaves_among_100_weighted_members_average_at_most_20_percent_extra_moves()
    {
        MembershipSnapshot members = Clusters.Weighted(100, i => 1 + (i % 4));

        SlotMovement[] leaves = [.. SlotMovement.OfEveryLeave(members)];

        double unavoidable = leaves.Sum(moves => moves.Unavoidable);
        unavoidable.ShouldBe(KeySlot.Count);
        leaves.Sum(moves => moves.Moved).ShouldBeLessThanOrEqualTo((int)(1.2 * unavoidable));
    }

    [Fact]
    public void A_leave_from_a_two_member_cluster_moves_only_the_slots_of_the_leaver()
    {
        SlotMovement moves = Moves(Clusters.Equal(2), "node1", SlotTable.CapPercent);

        moves.Moved.ShouldBe(moves.Unavoidable);
    }

    private static SlotMovement Moves(MembershipSnapshot members, string name, int cap) =>
        SlotMovement.Between(new SlotTable(members, cap), new SlotTable(members.Without(name), cap), name);
}
