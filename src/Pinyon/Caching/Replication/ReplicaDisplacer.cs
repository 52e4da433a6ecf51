using System.Collections.Immutable;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>
/// Gives the only copy of an unevictable entry precedence over the replicas on this node. This class is thread-safe.
/// </summary>
internal sealed class ReplicaDisplacer
{
    // The unevictable entries of all groups share one limit. When an entry from another member does not fit, this
    // node's role in the entry's slot decides what happens:
    //
    // * If this node owns the slot or is to own it, the sender is about to drop its own copy. This node refuses the
    //   entry, so that the sender repeats it, and makes space. It first drops the slots that it has stopped storing.
    //   If that is not enough, it announces that it takes no replicas, and their owners withdraw them. Only when there
    //   is nothing left to give up is the entry lost.
    // * If this node is a replica, it goes without the entry, and records a gap in the slot. The owner still has the
    //   entry, and must send the slot again before it can transfer the slot here (see SlotCoordinator).
    //
    // Clients' writes never displace replicas. They fail instead, which loses nothing.

    private SlotSet _gaps = SlotSet.Empty;
    private volatile Shortage _shortage;
    private volatile int _replicaCount;

    /// <summary>Whether an entry of an own slot has found no space since the last tick.</summary>
    private bool _hasFailed;

    /// <summary>Whether the last tick found entries of slots that this node has stopped storing.</summary>
    private bool _hadLeftovers;

    private enum Shortage
    {
        None,

        /// <summary>This node takes no replicas, and waits until those that it has are gone.</summary>
        Displacing,

        /// <summary>This node takes no replicas, and has none left to give up.</summary>
        Exhausted,
    }

    /// <summary>The slots of which this node's replica lacks entries that did not fit.</summary>
    public SlotSet Gaps => Volatile.Read(ref _gaps);

    /// <summary>The capacity to announce while this node takes no replicas, or null.</summary>
    public SlotCapacity? Capacity =>
        _shortage is not Shortage.None && _replicaCount is > 0 and var count ? SlotCapacity.NoReplicas(count) : null;

    /// <summary>Handles an unevictable entry from another member that has found no space.</summary>
    /// <param name="slot">The entry's slot.</param>
    /// <param name="states">This node's roles.</param>
    /// <returns>True if the sender should repeat the entry, or false if this node goes without it.</returns>
    public bool TryMakeSpace(int slot, SlotStates states)
    {
        if (states.Served.Contains(slot) || states.Importing.Contains(slot))
        {
            Volatile.Write(ref _hasFailed, true);
            return _shortage is not Shortage.Exhausted;
        }

        if (!Gaps.Contains(slot)) ImmutableInterlocked.Update(ref _gaps, gaps => gaps | SlotSet.Of([slot]));
        return false;
    }

    /// <summary>Forgets the gaps in slots whose owner will send all entries again.</summary>
    public void ClearGaps(SlotSet slots) => ImmutableInterlocked.Update(ref _gaps, gaps => gaps - slots);

    /// <summary>Frees memory after a failure, and ends the shortage. Calls must not run concurrently.</summary>
    public void Tick(ImmutableArray<LocalGroup> groups, ClusterView view)
    {
        bool hasFailed = Interlocked.Exchange(ref _hasFailed, false);
        if (!hasFailed && _shortage is Shortage.None) return;

        // 1. Free the slots that this node has stopped storing. A shortage counts only if it remains after that.
        LocalGroup[] protecting = [.. groups.Where(group => group.SlotScanner.UnevictableUsage > 0)];
        foreach (LocalGroup group in protecting) group.SlotDropper.DropLeftoversEarly();
        int replicaCount = protecting.Select(group => group.Options.ReplicaCount).DefaultIfEmpty().Max();
        bool hasReplicas = replicaCount > 0 && HasReplicas(view, replicaCount);
        bool hasLeftovers = protecting.Any(group => group.SlotDropper.HasLeftovers);
        bool isSettled = !hasLeftovers && !_hadLeftovers;
        _hadLeftovers = hasLeftovers;

        // 2. Give up the replicas, and take none until the migrations to this node have ended.
        if (replicaCount > 0) _replicaCount = replicaCount;
        if (hasReplicas || !isSettled)
        {
            if ((isSettled && hasFailed) || _shortage is Shortage.Exhausted) _shortage = Shortage.Displacing;
        }
        else if (hasFailed)
        {
            _shortage = Shortage.Exhausted;
        }
        else if (view.States.Importing.IsEmpty)
        {
            _shortage = Shortage.None;
        }
    }

    // Counts only the replicas whose owners can withdraw them.
    private static bool HasReplicas(ClusterView view, int replicaCount)
    {
        SlotSet own = view.States.Served | view.States.Importing;
        return view.States.Peers.Any(peer => peer.IsUp && !(peer.Incoming[replicaCount] - own).IsEmpty);
    }
}
