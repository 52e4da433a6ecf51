using Pinyon.Diagnostics;
using Pinyon.Placement;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>Reports the slots of this node that have too few replicas.</summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="replicaCounts">The replica counts of all groups. Each enumeration reflects the current groups.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicaMonitor(ViewPublisher views, IEnumerable<ReplicaCounts> replicaCounts, NodeContext node)
{
    /// <summary>The number of checks for which missing replicas are not logged, so that they can be replaced.</summary>
    private const int ChecksBeforeFirstWarning = 30;

    private const int ChecksPerWarning = 60;

    private long _failedChecks;

    /// <inheritdoc cref="NodeStatistics.UnderReplicatedSlots"/>
    public int UnderReplicatedSlots
    {
        get
        {
            ClusterView view = views.Current;
            int replicaCount = GetReplicaCount(view);
            IEnumerable<SlotSet> copies = view.States.Recipients.Select(peer => peer.Outgoing.Any & peer.Complete);
            return replicaCount == 0 ? 0 : FindLacking(view.States.Served, copies, replicaCount).Count;
        }
    }

    /// <summary>A health message about the missing replicas, or null if none is missing.</summary>
    public string? Problem
    {
        get
        {
            PeerSlots[] full = [.. views.Current.States.Peers.Where(peer => !peer.Withheld.IsEmpty)];
            if (full.Length > 0)
            {
                string members = full.Length == 1 ? full[0].Member.Name : $"{full.Length} members";
                return $"The replicas of {SlotSet.Union(full, peer => peer.Withheld).Count:N0} of this node's slots do "
                    + $"not fit beside the entries that may not be evicted on {members}, so a failure can lose "
                    + "entries. Add memory or members, or delete entries.";
            }

            return UnderReplicatedSlots is > 0 and var slots
                ? $"{slots:N0} of this node's slots have too few replicas, so another failure can lose entries."
                : null;
        }
    }

    /// <summary>Returns those slots that fewer than <paramref name="count"/> of the copies contain.</summary>
    public static SlotSet FindLacking(SlotSet slots, IEnumerable<SlotSet> copies, int count)
    {
        // lacking[n] has the slots that need more than n further copies.
        SlotSet[] lacking = [.. Enumerable.Repeat(slots, count), SlotSet.Empty];
        foreach (SlotSet copied in copies)
        {
            for (int n = 0; n < count; n++) lacking[n] = (lacking[n] - copied) | lacking[n + 1];
        }

        return lacking[0];
    }

    /// <summary>Logs a lasting problem once per minute. Call it once per second, and not concurrently.</summary>
    public void Check()
    {
        if (views.LocalState.IsLeaving) return;
        if (Problem is not { } problem)
        {
            _failedChecks = 0;
        }
        else if (++_failedChecks % ChecksPerWarning == ChecksBeforeFirstWarning)
        {
            NodeLog.ReplicasMissing(node.Logger, problem);
        }
    }

    // Returns the replica count of the group that has the most replicas, as far as the member list allows it. While the
    // members' counts for a group differ, the lowest one applies, and the health check reports the difference.
    private int GetReplicaCount(ClusterView view) =>
        Math.Min(replicaCounts.Select(counts => counts.Lowest).DefaultIfEmpty().Max(), view.Members.Length - 1);
}
