using Pinyon.Membership.Gossip;
using Pinyon.Operations;
using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>A node of a simulated world, with the clocks that it sees, its source of members, and its way to the
/// others.</summary>
internal sealed record SimulatedNode(
    PinyonNode Node, NodeTimeProvider Time, IMembershipProvider Source, SimulatedProcess Process)
{
    /// <summary>Null: it has a list of members.</summary>
    public GossipMembership? Gossip => Source as GossipMembership;

    /// <summary>Whether it has yet to join: a host lets no client in before.</summary>
    public bool IsStarting { get; set; }

    public Member Member => Node.Self;

    public CacheGroup Group { get; } = Node.GetGroup(PinyonNodeOptions.DefaultGroup);

    /// <summary>The group as a HybridCache; null before its first use.</summary>
    public PinyonHybridCache? Cache { get; set; }

    public LocalGroup Owner { get; } = Node.GetLocalGroup(PinyonNodeOptions.DefaultGroup);
}
