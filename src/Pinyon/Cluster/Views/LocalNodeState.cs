using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>
/// The state of this node in its cluster: whether it has joined, is leaving, or is short of processor time, and what it
/// tells a member when it connects.
/// </summary>
internal sealed class LocalNodeState(NodeContext node)
{
    /// <summary>Holds the node's phase, and admits requests accordingly.</summary>
    public StartGate StartGate { get; init; } = new(start: null, node.TimeProvider);

    /// <summary>What the membership provider knows beyond its member list.</summary>
    public IDiscovery Discovery { get; init; } = IDiscovery.Of(provider: null);

    public LocalHealth Health { get; } = new(new MonotonicTime(node.TimeProvider));

    public InboundConnectionTable InboundConnections { get; } = new();

    /// <inheritdoc cref="PinyonNodeOptions.HasLocalCache"/>
    public bool HasLocalCache { get; init; } = true;

    /// <summary>
    /// Whether this node is leaving the cluster. A leaving node migrates its slots away and imports none. It does not
    /// report unreachable members as failures, because they may be shutting down too.
    /// </summary>
    public bool IsLeaving { get; set; }

    /// <summary>Exchanges group definitions with other members. Null until <see cref="Attach"/>.</summary>
    public IGroupExchange? Groups { get; private set; }

    /// <summary>Keeps a client connected to the members. Null on a member.</summary>
    public IClusterConnector? Connector { get; private set; }

    /// <summary>
    /// The handshake message that this node sends when it connects to a member: its name, run ID, clock and zone.
    /// </summary>
    public PeerHello Hello => new(node.Self?.Name ?? "", node.RunId, node.Clock.Now) { Zone = node.Self?.Zone ?? "" };

    /// <summary>Sets the components that are created after the first links. Call it before a link connects.</summary>
    public void Attach(IGroupExchange groups, IClusterConnector? connector)
    {
        Invariant.Assert(Groups is null, "The components of a node are attached once.");
        Groups = groups;
        Connector = connector;
    }
}
