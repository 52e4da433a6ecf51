using System.Runtime.InteropServices;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

/// <summary>The slots that move when one member leaves or joins.</summary>
/// <param name="Moved">Slots with another owner.</param>
/// <param name="Unavoidable">The slots of the member that left or joined.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SlotMovement(int Moved, int Unavoidable)
{
    public double Ratio => (double)Moved / Unavoidable;

    /// <summary>
    /// Returns the movement for each member's leave, by assigning the slots without that member. The fallback tests
    /// check this assignment against a full table.
    /// </summary>
    public static IEnumerable<SlotMovement> OfEveryLeave(MembershipSnapshot members)
    {
        var ring = new CappedRing(members, SlotTable.VirtualNodes, SlotTable.CapPercent);
        ushort[] before = ring.Assign([]);
        for (int leaver = 0; leaver < members.Members.Length; leaver++)
        {
            ushort[] after = ring.Assign([leaver]);
            int moved = before.Zip(after).Count(owners => owners.First != owners.Second);
            yield return new SlotMovement(moved, before.Count(owner => owner == leaver));
        }
    }

    /// <summary>Returns the movement between two tables, of which the smaller lacks the member.</summary>
    public static SlotMovement Between(SlotTable larger, SlotTable smaller, string member)
    {
        int moved = 0;
        int unavoidable = 0;
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            string owner = NameOfOwner(larger, slot);
            bool mustMove = string.Equals(owner, member, StringComparison.Ordinal);
            unavoidable += mustMove ? 1 : 0;
            moved += string.Equals(owner, NameOfOwner(smaller, slot), StringComparison.Ordinal) ? 0 : 1;
        }

        return new SlotMovement(moved, unavoidable);
    }

    public static string NameOfOwner(SlotTable table, int slot) => table.Members.Members[table.OwnerOf(slot)].Name;
}
