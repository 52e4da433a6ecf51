using Pinyon.Placement;
using Pinyon.Views.Slots;

namespace Pinyon.Analysis;

/// <summary>
/// Remembers the slots that this node has recently taken over from a failed owner without a copy of one group's
/// entries. That owner can be this node's previous process. Reads are lock-free.
/// </summary>
internal sealed class TakeoverHistory(KeyHistory history, GroupOptions group)
{
    private volatile Takeover[] _takeovers = [];

    /// <summary>Records a change of this node's roles. Calls must not run concurrently.</summary>
    /// <param name="before">The previous roles.</param>
    /// <param name="after">The new roles.</param>
    /// <param name="replicaCount">The group's number of replicas.</param>
    public void Update(SlotStates before, SlotStates after, int replicaCount)
    {
        SlotSet gained = after.Served - before.Served;
        if (gained.IsEmpty) return;

        // A migration completes the copy before it transfers the slot, and a new cluster has no previous owners.
        SlotSet uncopied = gained - (before.Complete & before.Stored[replicaCount]);
        SlotSet taken = uncopied & SlotSet.Union(before.Peers, peer => peer.Served);
        Takeover[] earlier = [.. _takeovers.Where(IsRecent).Select(each => each with { Slots = each.Slots - gained })];
        _takeovers = taken.IsEmpty ? earlier : [.. earlier, new Takeover(taken, history.Now)];
        if (!taken.IsEmpty) history.RecordTakeover();
    }

    /// <summary>Returns the recent takeover of a slot as the removal of its keys, or null if there was none.</summary>
    public Removal? Find(int slot)
    {
        foreach (Takeover each in _takeovers)
        {
            if (each.Slots.Contains(slot) && IsRecent(each)) return new Removal(MissCause.OwnerChanged, each.Time);
        }

        // The entries of a crashed process are also missing from the slots that have migrated back to this one.
        bool isLostInCrash = history.IsCrashRecent && group.ReplicaCount == 0;
        return isLostInCrash ? new Removal(MissCause.OwnerChanged, KeyHistory.StartTime) : null;
    }

    private bool IsRecent(Takeover takeover) => history.GetAge(takeover.Time) < KeyHistory.MaxTakeoverSeconds;

    private sealed record Takeover(SlotSet Slots, uint Time);
}
