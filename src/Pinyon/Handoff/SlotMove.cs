using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Slots on their way to one member.</summary>
/// <param name="To">The member.</param>
/// <param name="Slots">The slots that it takes.</param>
/// <param name="Instance">Which instance of the member it is: another one has nothing of what this one has.</param>
internal sealed record SlotMove(MemberLink To, SlotSet Slots, ulong Instance)
{
    /// <summary>The writes that the member's backlog had forgotten when the move began.</summary>
    public long Forgotten { get; init; } = To.Missed.Forgotten;

    /// <summary>Whether this node has the entries only because it stood in for their owner (R6).</summary>
    public bool IsInstead { get; init; }

    /// <summary>Whether the pass has left entries to the member's backlog.</summary>
    public bool IsDeferred { get; set; }

    /// <summary>Whether the pass over a group has ended early.</summary>
    public bool IsCutShort { get; set; }

    /// <summary>Whether the member can be reached, and there was room for all that it has missed since.</summary>
    public bool IsWhole => !IsCutShort && To.CanTake && To.Missed.Forgotten == Forgotten;
}
