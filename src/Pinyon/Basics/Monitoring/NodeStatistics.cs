using System.Runtime.InteropServices;
using System.Text.Json.Serialization;
using Pinyon.Diagnostics;

namespace Pinyon.Monitoring;

/// <summary>
/// The statistics of a node's communication with other members. Counters are totals since the node started.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct NodeStatistics
{
    /// <summary>The memory budget that all groups of this node share, in bytes.</summary>
    public long BudgetBytes { get; init; }

    /// <summary>
    /// The number of requests that this node sent to other members. A batch for one owner counts as one request.
    /// </summary>
    public long PeerCalls { get; init; }

    /// <summary>The number of requests to other members that failed or got an invalid reply.</summary>
    public long PeerErrors { get; init; }

    /// <summary>The number of requests that this node received from other members.</summary>
    public long PeerRequests { get; init; }

    /// <summary>
    /// The number of requests received from members whose ring checksum, and therefore member list, differs from this
    /// node's.
    /// </summary>
    public long RingMismatches { get; init; }

    /// <summary>The number of requested keys that this node redirected because another member owns them.</summary>
    public long Redirects { get; init; }

    /// <summary>The number of writes that this node rejected because they arrived after their deadline.</summary>
    public long WritesPastDeadline { get; init; }

    /// <summary>
    /// The number of times that this node's permission to serve an owner's entries from its near cache (a read lease)
    /// ended while those entries were in use.
    /// </summary>
    public long LeasesLost { get; init; }

    /// <summary>
    /// The number of times that a member did not acknowledge a near-cache invalidation, so that a write had to wait
    /// until that member's permission to use its near cache (its read lease) expired.
    /// </summary>
    public long LeaseWaits { get; init; }

    /// <summary>The number of times that a request waited on this node for keys that a transaction locked.</summary>
    public long LockWaits { get; init; }

    /// <summary>The number of times that a distributed transaction of this node's clients started again.</summary>
    public long TransactionRestarts { get; init; }

    /// <summary>
    /// The statistics of the gossip membership protocol. All values are zero if the node does not use gossip.
    /// </summary>
    [JsonInclude]
    internal GossipStatistics Gossip { get; init; }

    /// <summary>
    /// The statistics of the peer port, on which this node accepts connections from other members. All values are zero
    /// if the node has no peer port.
    /// </summary>
    [JsonInclude]
    internal PeerPortStatistics PeerPort { get; init; }

    /// <summary>The statistics of slot migration to and from this node.</summary>
    public MigrationStatistics Migration { get; init; }

    /// <summary>
    /// The number of slots that this node serves, and that have fewer complete, reachable replicas than a group's
    /// <see cref="GroupOptions.ReplicaCount"/>. Replicas for which the member list has too few members do not count.
    /// </summary>
    public long UnderReplicatedSlots { get; init; }

    /// <summary>The number of members that replied to the most recent request that this node sent them.</summary>
    public long LinksOpen { get; init; }

    /// <summary>The number of members that this node could not reach with its most recent request.</summary>
    public long LinksDown { get; init; }

    /// <summary>The number of members that have answered most of this node's recent pings slowly.</summary>
    internal long LinksSlow { get; init; }

    /// <summary>The number of members that this node has not contacted yet.</summary>
    public long LinksUnused { get; init; }

    /// <summary>Whether this node is cut off from most of its cluster, and therefore serves nothing.</summary>
    internal bool IsCutOff { get; init; }

    /// <summary>The number of times that the membership provider failed.</summary>
    public long MembershipErrors { get; init; }

    /// <summary>The memory used by large messages that are being sent to or received from other members.</summary>
    [JsonInclude]
    internal MessageStatistics Messages { get; init; }

    /// <summary>
    /// The number of times that another member's clock was seen to be more than a minute ahead of this machine's clock.
    /// </summary>
    public long ClocksAhead { get; init; }
}
