using System.Collections.Immutable;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

public sealed class SlotTableReplicaTests
{
    [Fact]
    public void A_single_member_has_no_fallback_node_and_no_replicas()
    {
        var table = new SlotTable(Clusters.Equal(1));

        table.MemberAt(0, rank: 1).ShouldBe(SlotTable.None);
        table.Replicas(0, 3).ShouldBeEmpty();
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(17)]
    [InlineData(50)]
    [Trait("Tier", "integration")]
    public void The_fallback_of_a_slot_is_the_member_that_would_own_it_next(int count)
    {
        var table = new SlotTable(Clusters.Weighted(count, i => 1 + (i % 3)));
        var without = table.Members.Members
            .ToDictionary(member => member.Name, member => new SlotTable(table.Members.Without(member.Name)));

        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            string owner = SlotMovement.NameOfOwner(table, slot);
            string fallback = table.Members.Members[table.MemberAt(slot, rank: 1)].Name;

            fallback.ShouldNotBe(owner);
            fallback.ShouldBe(SlotMovement.NameOfOwner(without[owner], slot));
        }
    }

    [Fact]
    public void The_replicas_of_a_slot_are_its_successive_next_owners()
    {
        var table = new SlotTable(Clusters.Equal(5));

        for (int slot = 0; slot < KeySlot.Count; slot += 97)
        {
            string[] replicas = [.. table.Replicas(slot, 4).Select(index => table.Members.Members[index].Name)];

            replicas.ShouldBe(NextOwners(table, slot));
        }
    }

    [Fact]
    public void The_replica_list_is_limited_by_the_requested_count_and_the_cluster_size()
    {
        var table = new SlotTable(Clusters.Equal(4));
        ImmutableArray<int> all = table.Replicas(77, 10);

        all.Length.ShouldBe(3);
        table.Replicas(77, 0).ShouldBeEmpty();
        table.Replicas(77, 2).ShouldBe(all[..2]);
        table.MemberAt(77, rank: 1).ShouldBe(all[0]);
    }

    [Fact]
    public void Concurrent_replica_lookups_match_single_threaded_lookups()
    {
        var one = new SlotTable(Clusters.Equal(8));
        var many = new SlotTable(Clusters.Equal(8));
        int[][] expected = [.. Enumerable.Range(0, KeySlot.Count).Select(slot => one.Replicas(slot, 3).ToArray())];
        var found = new int[KeySlot.Count][];

        Parallel.For(0, KeySlot.Count, slot => found[slot] = [.. many.Replicas(slot, 3)]);

        found.ShouldBe(expected);
    }

    // The owners that the members would compute if the slot's owner left, then the next owner, and so on.
    private static IEnumerable<string> NextOwners(SlotTable table, int slot)
    {
        while (table.Members.Members.Length > 1)
        {
            MembershipSnapshot rest = table.Members.Without(SlotMovement.NameOfOwner(table, slot));
            table = new SlotTable(rest);
            yield return SlotMovement.NameOfOwner(table, slot);
        }
    }
}
