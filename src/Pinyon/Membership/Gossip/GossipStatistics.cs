using System.Runtime.InteropServices;

namespace Pinyon.Membership.Gossip;

/// <summary>What the gossip of a node came to since it started; all zero for a node with another source of members.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct GossipStatistics
{
    /// <summary>Members that did not answer this node, neither directly nor through others.</summary>
    public long Suspicions { get; init; }

    /// <summary>Times this node had to say that it lives.</summary>
    public long Refutes { get; init; }

    /// <summary>Members that counted as dead here and were not.</summary>
    public long FalseDeaths { get; init; }

    /// <summary>Changes of what this node believes of a member.</summary>
    public long Changes { get; init; }

    /// <summary>Messages that were damaged, of other clusters or versions, or too far ahead in time.</summary>
    public long Dropped { get; init; }

    /// <summary>1 = this node is well; up to 8: it has trouble itself, and is that much more patient.</summary>
    public int Health { get; init; }
}
