using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Holds the ID of this node's cluster, and how this node came to be in it. Every gossip message carries both.
/// </summary>
/// <remarks>
/// Each node starts as its own cluster, with its run ID as the cluster ID. When clusters merge, the lower ID prevails.
/// </remarks>
/// <param name="runId">This node's run ID.</param>
internal sealed class ClusterIdentity(ulong runId)
{
    /// <summary>The maximum number of IDs of merged clusters that this node still recognizes.</summary>
    private const int MaxFormerIds = 64;

    private readonly Queue<ulong> _formerIds = [];

    public ulong Id { get; private set; } = runId;

    /// <inheritdoc cref="JoinFacts.HasJoined"/>
    public bool HasJoined { get; set; }

    /// <inheritdoc cref="JoinFacts.IsFounder"/>
    public bool IsFounder { get; set; }

    /// <inheritdoc cref="JoinFacts.IsProvisional"/>
    public bool IsProvisional { get => field && !IsFounder; set; } = true;

    public JoinFacts Facts => (HasJoined ? JoinFacts.HasJoined : JoinFacts.None)
        | (IsFounder ? JoinFacts.IsFounder : JoinFacts.None)
        | (IsProvisional ? JoinFacts.IsProvisional : JoinFacts.None);

    /// <summary>Returns whether the ID is this cluster's, or that of a cluster that has merged with it.</summary>
    public bool Includes(ulong id) => id == Id || _formerIds.Contains(id);

    /// <summary>Records that the cluster with the given ID and this one are the same from now on.</summary>
    public void Merge(ulong id)
    {
        if (id < Id) Adopt(id);
        else Remember(id);
    }

    /// <summary>Takes the ID of another cluster, even if it is higher. Suits a node that is still alone.</summary>
    public void Adopt(ulong id)
    {
        ulong former = Id;
        Id = id;
        Remember(former);
    }

    private void Remember(ulong id)
    {
        if (Includes(id)) return;
        if (_formerIds.Count == MaxFormerIds) _formerIds.Dequeue();
        _formerIds.Enqueue(id);
    }
}
