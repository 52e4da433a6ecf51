using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

/// <summary>Each character of a layout is the zone of one member, and a dash means no zone.</summary>
public sealed class SlotTableZoneTests
{
    private static readonly int[] Slots = [.. Enumerable.Range(0, KeySlot.Count)];

    [Theory]
    [InlineData("aabbcc", 3)]
    [InlineData("abababab", 2)]
    [InlineData("aaaaab", 2)]
    [InlineData("aaa--", 3)]
    [InlineData("abcdeabcdeabcdeabcde", 4)]
    public void Every_preference_list_has_distinct_members_and_starts_with_distinct_zones(string layout, int zones)
    {
        SlotTable table = TableOf(layout);

        foreach (int slot in Slots)
        {
            Member[] list = [.. Enumerable.Range(0, 4).Select(rank => MemberAt(table, slot, rank))];
            Assert.Equal(4, list.Distinct().Count());
            Assert.Equal(zones, list[..zones].DistinctBy(each => each.Zone is "" ? each.Name : each.Zone).Count());
        }
    }

    [Theory]
    [InlineData(6, 3)]
    [InlineData(10, 2)]
    [InlineData(30, 3)]
    [InlineData(30, 15)]
    public void Replicas_are_spread_evenly_when_zones_are_equally_large(int members, int zones)
    {
        SlotTable table = TableOf(string.Concat(Enumerable.Range(0, members).Select(i => (char)('a' + (i % zones)))));

        int highest = Enumerable.Range(0, members)
            .Max(member => table.SlotsAtRank(member, rank: 0).Count + table.SlotsAtRank(member, rank: 1).Count);

        highest.ShouldBeLessThan((int)(1.15 * 2 * KeySlot.Count / members));
    }

    [Fact]
    public void Zones_change_no_owner_and_the_slots_of_a_failed_zone_go_to_their_replicas()
    {
        SlotTable table = TableOf("aabbcc");
        SlotTable withoutZones = TableOf("------");
        SlotTable withoutC = TableOf("aabb");

        foreach (int slot in Slots)
        {
            Assert.Equal(withoutZones.OwnerOf(slot), table.OwnerOf(slot));
            if (MemberAt(table, slot, 0).Zone is "c")
            {
                Assert.Equal(withoutC.OwnerOf(slot), table.MemberAt(slot, rank: 1));
            }
        }
    }

    [Fact]
    public void A_join_moves_almost_no_copies_between_existing_members()
    {
        SlotTable before = TableOf("aabbcc");
        SlotTable after = TableOf("aabbcca");

        int needless = Slots.Count(slot => new[] { after.OwnerOf(slot), after.MemberAt(slot, rank: 1) }
            .Except([before.OwnerOf(slot), before.MemberAt(slot, rank: 1), 6]).Any());

        needless.ShouldBeLessThan(KeySlot.Count / 100);
    }

    [Theory]
    [InlineData("----", "aaaa", true)]
    [InlineData("----", "ab--", true)]
    [InlineData("aabb", "yyxx", true)]
    [InlineData("aabb", "abab", false)]
    [InlineData("----", "aa--", false)]
    public void Ring_checksums_are_equal_exactly_when_replica_placement_is_equal(string one, string other, bool isEqual)
    {
        SlotTable first = TableOf(one);
        SlotTable second = TableOf(other);

        (first.RingChecksum == second.RingChecksum).ShouldBe(isEqual);
        Slots.All(slot => first.Replicas(slot, 3).SequenceEqual(second.Replicas(slot, 3))).ShouldBe(isEqual);
    }

    [Theory]
    [InlineData("aabbcc")]
    [InlineData("aaabb")]
    public void Replica_placement_does_not_depend_on_the_order_of_lookups(string layout)
    {
        SlotTable one = TableOf(layout);
        SlotTable other = TableOf(layout);
        for (int slot = KeySlot.Count - 1; slot >= 0; slot--) other.MemberAt(slot, rank: 3);

        foreach (int slot in Slots) Assert.True(one.Replicas(slot, 3).SequenceEqual(other.Replicas(slot, 3)));
    }

    private static Member MemberAt(SlotTable table, int slot, int rank) =>
        table.Members.Members[table.MemberAt(slot, rank)];

    private static SlotTable TableOf(string layout) => new(new MembershipSnapshot(layout.Select(
        (zone, i) => new Member($"node{i:00}", "10.0.0.1:7946") { Zone = zone is '-' ? "" : $"{zone}" })));
}
