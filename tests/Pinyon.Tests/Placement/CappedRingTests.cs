using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

/// <summary>Tests that the optimized slot assignment equals a plain slot-by-slot assignment.</summary>
[Collection(typeof(RunsAlone))]
public sealed class CappedRingTests
{
    private const int VirtualNodes = 64;
    private const int Stride = 0x9E37;

    [Theory]
    [InlineData(2, 1, 110)]
    [InlineData(3, 2, 110)]
    [InlineData(8, 3, 110)]
    [InlineData(8, 3, 100)]   // every member is full in the end
    [InlineData(40, 4, 110)]
    [InlineData(40, 100, 101)]
    [InlineData(40, 4, CappedRing.Uncapped)]
    [Trait("Tier", "integration")]
    public void Assign_matches_a_slot_by_slot_reference_with_any_members_excluded(int count, int maxWeight, int cap)
    {
        MembershipSnapshot members = Clusters.Weighted(count, i => 1 + (i * 7 % maxWeight));
        var ring = new CappedRing(members, VirtualNodes, cap);
        var random = new Random(count);
        for (int round = 0; round < 12; round++)
        {
            int[] without =
                [.. Enumerable.Range(0, count).OrderBy(_ => random.Next()).Take(round % Math.Min(count, 5))];

            ring.Assign(without).ShouldBe(SlotBySlot(members, cap, without), $"without {string.Join(' ', without)}");
        }
    }

    [Fact]
    public void Finding_the_second_replicas_for_100_members_allocates_little_memory()
    {
        // Some 9,000 tables without two members each: with a new array for each it was 300 MB.
        var table = new SlotTable(Clusters.Equal(100));
        table.MemberAt(slot: 0, rank: 2);
        long before = Allocations.OnThisThread();

        for (int slot = 0; slot < KeySlot.Count; slot++) table.MemberAt(slot, rank: 2);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(30 << 20);
    }

    // The algorithm that CappedRing describes: in a fixed order, assign each slot to the first member clockwise that is
    // below its cap.
    private static ushort[] SlotBySlot(MembershipSnapshot members, int cap, int[] without)
    {
        var ring = new HashRing(members, VirtualNodes, HashRing.PointOf);
        long total = members.Members.Where((_, i) => !without.Contains(i)).Sum(member => (long)member.Weight);
        long[] freeSlots = [.. members.Members.Select((member, i) =>
        {
            long slots = (long)KeySlot.Count * member.Weight;
            return without.Contains(i) ? 0 : Math.Max(slots * cap / (100 * total), (slots + total - 1) / total);
        })];
        var owners = new ushort[KeySlot.Count];
        for (int turn = 0; turn < KeySlot.Count; turn++)
        {
            int slot = (turn * Stride) & (KeySlot.Count - 1);
            int position = ring.PositionOf((uint)slot << 18);
            while (freeSlots[ring.MemberAt(position)] == 0) position = (position + 1) % ring.Count;
            freeSlots[ring.MemberAt(position)]--;
            owners[slot] = (ushort)ring.MemberAt(position);
        }

        return owners;
    }
}
