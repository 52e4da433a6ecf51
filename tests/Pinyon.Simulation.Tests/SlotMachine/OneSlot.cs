using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>Three members, and one slot whose preference list is A, B, C in every member list.</summary>
internal static class OneSlot
{
    public const int NodeCount = 3;

    /// <summary>The member list with all nodes. A member list is a bit mask of node indexes.</summary>
    public const int AllMembers = (1 << NodeCount) - 1;

    public static readonly string[] Names = ["A", "B", "C"];

    private static readonly SlotTable[] Tables = [.. Enumerable.Range(1, AllMembers).Select(CreateTable)];

    public static int Number { get; } = Enumerable.Range(0, KeySlot.Count).First(PrefersNameOrder);

    /// <summary>The set that contains only the slot.</summary>
    public static SlotSet Slot { get; } = SlotSet.Of([Number]);

    public static SlotTable GetTable(int members) => Tables[members - 1];

    public static bool Contains(int members, int node) => (members & (1 << node)) != 0;

    private static SlotTable CreateTable(int members) => new(new MembershipSnapshot(
        Names.Where((_, node) => Contains(members, node)).Select(name => new Member(name, $"{name}:7946"))));

    private static bool PrefersNameOrder(int slot) => Tables.All(table =>
        Enumerable.Range(0, table.Members.Members.Length).All(rank => table.MemberAt(slot, rank) == rank));
}
