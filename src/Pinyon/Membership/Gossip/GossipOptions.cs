namespace Pinyon.Membership.Gossip;

/// <summary>How a node finds the others by gossip.</summary>
internal sealed record GossipOptions
{
    /// <summary>This node: its name, and the address where all others reach it.</summary>
    public required Member Self { get; init; }

    /// <summary>
    /// Where other members may be, this node among them or not; any one that lives is enough. None, the default: this
    /// node waits for others to join it.
    /// </summary>
    public IReadOnlyList<HostPort> Seeds { get; init; } = [];

    /// <summary>
    /// The name of the cluster, default <c>pinyon</c>. Members of other clusters are not heard, even if they have the
    /// same secret.
    /// </summary>
    public string Cluster { get; init; } = "pinyon";
}
