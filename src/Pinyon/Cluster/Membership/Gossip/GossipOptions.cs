namespace Pinyon.Membership.Gossip;

/// <summary>The options with which a node joins a cluster by gossip.</summary>
internal sealed record GossipOptions
{
    /// <summary>This node, with its name and the address at which all other members can reach it.</summary>
    public required Member Self { get; init; }

    /// <summary>
    /// The peer addresses that this node contacts in order to join. One live seed is enough, and the list may include
    /// this node. If the list is empty, the default, this node starts a new cluster and waits for others to join.
    /// </summary>
    public IReadOnlyList<HostPort> Seeds { get; init; } = [];

    /// <summary>Whether the seeds are processes that are expected to exit, so that being alone is no problem.</summary>
    public bool HasTemporarySeeds { get; init; }

    /// <summary>
    /// Whether gossip begins only when <see cref="GossipMembership.JoinAsync"/> is called. A node must not announce
    /// itself while its peer port is still closed, because the other members would assign slots to it.
    /// </summary>
    public bool WaitForJoin { get; init; }
}
