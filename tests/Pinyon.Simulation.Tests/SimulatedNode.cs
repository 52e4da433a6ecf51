using Pinyon.Membership.Gossip;
using Pinyon.Operations;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests;

/// <summary>A node of a simulation, with its clocks, its membership provider and its transport.</summary>
internal sealed record SimulatedNode(
    PinyonNode Node, NodeTimeProvider Time, IMembershipProvider Source, SimulatedProcess Process)
{
    /// <summary>The gossip provider, or null if the node uses a member list.</summary>
    public GossipMembership? Gossip => Source as GossipMembership;

    /// <summary>The clock that the node uses. It follows <see cref="Time"/>.</summary>
    public required StarvableTimeProvider Timers { get; init; }

    /// <summary>The virtual time at which the node's latest freeze has ended.</summary>
    public TimeSpan? ThawedAt { get; set; }

    /// <summary>Whether the node has not joined yet. A real host accepts no clients before the join.</summary>
    public bool IsStarting { get; set; }

    /// <summary>Whether the node has begun to leave, and may exit at any moment.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>The number of requests of a <see cref="Transactions.Bank"/> that this node is serving.</summary>
    public int OpenTransactions { get; set; }

    public Member Member => Node.Api.IsClient ? new(Node.Self.Name, $"{Node.Self.Name}:1") : Node.Self;

    public CacheGroup Group { get; } = Node.GetGroup(PinyonNodeOptions.DefaultGroup);

    /// <summary>The group as a HybridCache; null before its first use.</summary>
    public PinyonHybridCache? Cache { get; set; }

    public LocalGroup Owner { get; } = Node.GetLocalGroup(PinyonNodeOptions.DefaultGroup);
}
