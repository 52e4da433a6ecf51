namespace Pinyon.Observation;

/// <summary>
/// The live counters of this node's communication with other members. <see cref="NodeStatistics"/> is their public
/// snapshot.
/// </summary>
internal sealed class NodeCounters
{
    public Counter PeerCalls { get; } = new();

    public Counter PeerErrors { get; } = new();

    public Counter PeerRequests { get; } = new();

    public Counter OtherRings { get; } = new();

    public Counter Moved { get; } = new();

    public Counter Late { get; } = new();

    public Counter LeaseWaits { get; } = new();

    public Counter MembershipFaults { get; } = new();

    /// <summary>
    /// The number of requests from other members for groups that this node does not have. It is reported only in the
    /// log.
    /// </summary>
    public Counter MissingGroups { get; } = new();

    /// <summary>
    /// The name of the most recently requested group that this node does not have, truncated and escaped for logging.
    /// </summary>
    public string LastMissingGroup { get; set; } = "";
}
