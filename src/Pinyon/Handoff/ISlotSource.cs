using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>A group, whose entries go along when this node gives slots away.</summary>
internal interface ISlotSource
{
    string Name { get; }

    /// <summary>Whether there is nothing that others could lack: no entry, and no trace of a removal.</summary>
    bool IsEmpty { get; }

    /// <summary>Counts the entries of some slots.</summary>
    long CountOf(SlotSet slots);

    /// <summary>Drops the entries of some slots up to a version, at this node alone.</summary>
    void DropUpTo(SlotSet slots, ulong version);

    /// <summary>Those of some slots in which a removal since a version has lost its tombstone early.</summary>
    SlotSet ForgottenSince(SlotSet slots, ulong version);

    /// <summary>How many members keep an entry besides its owner.</summary>
    int Replicas { get; }

    /// <summary>Notes in a member's backlog that it is to get all entries of some slots.</summary>
    void Owe(MemberLink owner, SlotSet slots);

    /// <summary>Brings each member what there is of the slots that it gets. What a member does not take at once is in
    /// its <see cref="MemberLink.Missed"/>. Ends early when no member can have all any more. Does not throw.</summary>
    Task BringAsync(SlotMoves moves);
}
