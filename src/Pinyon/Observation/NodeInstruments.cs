using System.Diagnostics.Metrics;

namespace Pinyon.Observation;

/// <summary>
/// Publishes a node's statistics as observable metrics. The existing counters are read when a listener collects them,
/// so the metrics add no cost to requests.
/// </summary>
internal sealed class NodeInstruments : IDisposable
{
    private const string LinksName = "pinyon.links";
    private const string PeerPortConnectionsName = "pinyon.peer_port.connections";

    private readonly Meter _meter;
    private readonly KeyValuePair<string, object?> _nodeTag;
    private readonly NodeReadings _readings;

    /// <summary>Creates the node's observable instruments on <paramref name="meter"/>.</summary>
    /// <param name="meter">The meter that owns the instruments.</param>
    /// <param name="name">The node's name, which every measurement carries as the <c>pinyon.node</c> tag.</param>
    /// <param name="readings">Provides the statistics snapshot for each collection.</param>
    public NodeInstruments(Meter meter, string name, NodeReadings readings)
    {
        _meter = meter;
        _nodeTag = new("pinyon.node", name);
        _readings = readings;
        AddNode();
        AddGroups();
        AddCopiesAndReplicas();
        AddPort();
        AddGossip();
    }

    /// <summary>Stops reporting measurements, because the node is shutting down.</summary>
    public void Dispose() => _readings.Dispose();

    private void AddNode()
    {
        Count("pinyon.peer.calls", "{call}",
            "Calls from this node to other members. A batch for one owner counts as one call.",
            node => node.PeerCalls);
        Count("pinyon.peer.errors", "{call}",
            "Calls to other members that failed or timed out.",
            node => node.PeerErrors);
        Count("pinyon.peer.requests", "{request}", "Requests received from other members.", node => node.PeerRequests);
        Count("pinyon.peer.ring_mismatches", "{request}",
            "Requests received from members whose member list differs from this node's.",
            node => node.OtherRings);
        Count("pinyon.redirects", "{key}",
            "Requested keys that this node redirected because another member owns them.",
            node => node.Moved);
        Count("pinyon.writes.past_deadline", "{write}",
            "Writes rejected because they arrived after their deadline.",
            node => node.Late);
        Count("pinyon.leases.lost", "{lease}",
            "Read leases that were lost while their near-cache entries were in use.",
            node => node.LeasesLost);
        Count("pinyon.leases.waits", "{wait}",
            "Writes that waited for an unresponsive member's read lease to expire.",
            node => node.LeaseWaits);
        Count("pinyon.clocks.ahead", "{clock}",
            "Times that another member's clock was more than a minute ahead of this node's.",
            node => node.ClocksAhead);
        Count("pinyon.messages.refused", "{message}",
            "Large messages that timed out waiting for the message budget.",
            node => node.Messages.Refused);
        Count("pinyon.membership.errors", "{error}",
            "Exceptions thrown by the membership provider.",
            node => node.MembershipFaults);
        Count("pinyon.migration.slots.migrated", "{slot}",
            "Slots that this node has migrated to other members.",
            node => node.Handoff.SlotsGiven);
        Count("pinyon.migration.entries", "{entry}",
            "Entries sent to other members during slot migration.",
            node => node.Handoff.Entries);
        Count("pinyon.migration.bytes", "By",
            "Bytes of keys and values sent to other members during slot migration.",
            node => node.Handoff.Bytes);
        Level("pinyon.migration.slots.migrating", "{slot}",
            "Slots that this node still has to migrate to other members.",
            node => node.Handoff.SlotsLeaving);
        Level("pinyon.migration.slots.importing", "{slot}",
            "Slots that are assigned to this node but have not been imported yet.",
            node => node.Handoff.SlotsAwaited);
        _meter.CreateObservableUpDownCounter(LinksName, Links, "{link}",
            "Links to other members, by state: open, down (unreachable) or unused.");
    }

    private void AddGroups()
    {
        CountOf("pinyon.gets", "{key}",
            "Keys looked up on this node, by its own callers and by other members.",
            group => group.Gets);
        CountOf("pinyon.hits", "{key}", "Key lookups that were served from this node's memory.", group => group.Hits);
        CountOf("pinyon.loads", "{key}",
            "Keys that this node was asked to load, before concurrent requests for a key are merged.",
            group => group.Loads);
        CountOf("pinyon.loads.started", "{load}",
            "Loads that this node started, after concurrent requests for a key were merged.",
            group => group.LoadsDeduplicated);
        CountOf("pinyon.loads.errors", "{load}", "Loads that failed or timed out.", group => group.LocalLoadErrors);
        CountOf("pinyon.peer.loads", "{key}",
            "Keys that other members served for this node's callers.",
            group => group.PeerLoads);
        CountOf("pinyon.writes", "{entry}", "Entries written to the store on this node.", group => group.Store.Writes);
        CountOf("pinyon.evictions", "{entry}",
            "Entries evicted to free space for other entries.",
            group => group.Store.Evicted);
        CountOf("pinyon.expirations", "{entry}", "Entries removed because they expired.", group => group.Store.Expired);
        CountOf("pinyon.writes.too_large", "{write}",
            "Writes rejected because the value is too large for the store.",
            group => group.Store.Refused);
        LevelOf("pinyon.entries", "{entry}", "Entries currently stored on this node.", group => group.Store.Entries);
        LevelOf("pinyon.memory.usage", "By",
            "Memory used by the group's store on this node, in bytes.",
            group => group.Store.Bytes);
        LevelOf("pinyon.memory.limit", "By",
            "The group's memory limit on this node, in bytes.",
            group => group.BudgetBytes);
    }

    private void AddCopiesAndReplicas()
    {
        LevelOf("pinyon.near_cache.entries", "{entry}",
            "Entries of other members that are currently in this node's near cache.",
            group => group.Copies.Held);
        LevelOf("pinyon.near_cache.bytes", "By",
            "Memory used by near-cache entries, in bytes.",
            group => group.Copies.Bytes);
        CountOf("pinyon.near_cache.gets", "{key}", "Reads that checked the near cache.", group => group.Copies.Gets);
        CountOf("pinyon.near_cache.hits", "{key}", "Reads served from the near cache.", group => group.Copies.Hits);
        CountOf("pinyon.near_cache.granted", "{entry}",
            "Entries that this node allowed other members to store in their near caches.",
            group => group.Copies.Granted);
        CountOf("pinyon.near_cache.invalidations", "{entry}",
            "Near-cache invalidations sent by this node, counted per key and lease holder.",
            group => group.Copies.Revoked);
        CountOf("pinyon.near_cache.evictions", "{entry}",
            "Near-cache entries evicted to free space.",
            group => group.Copies.Evicted);
        CountOf("pinyon.replication.entries", "{entry}",
            "Writes and removals that replicas accepted from this node, counted per replica.",
            group => group.Replicas.Kept);
        CountOf("pinyon.replication.skipped", "{entry}",
            "Writes and removals that a replica missed because it was unreachable, too slow or out of space.",
            group => group.Replicas.Skipped);
        CountOf("pinyon.fallback.reads", "{key}",
            "Keys read from a fallback node because their owner was unreachable.",
            group => group.Replicas.StandInReads);
    }

    private void AddPort()
    {
        _meter.CreateObservableUpDownCounter(PeerPortConnectionsName, ReadPeerPortConnections, "{connection}",
            "Open connections to the peer port, by type: pending (handshake not finished), peer or bulk.");
        Count("pinyon.peer_port.closed", "{connection}",
            "Connections to the peer port that were closed for failing to authenticate or exceeding a limit.",
            node => node.Port.Closed);
        Count("pinyon.peer_port.refused", "{request}",
            "Requests from other members that were rejected because too many were already waiting.",
            node => node.Port.Refused);
        Level("pinyon.peer_port.deferred_replies", "{reply}",
            "Replies that are too large for a peer connection and are waiting to be fetched.",
            node => node.Port.ParkedReplies);
        Level("pinyon.peer_port.buffered_bytes", "By",
            "Bytes of partial frames and unread replies, on peer connections that buffer 64 KB or more.",
            node => node.Port.LaneBytes);
    }

    private void AddGossip()
    {
        Count("pinyon.gossip.suspicions", "{member}",
            "Times that this node suspected a member that did not reply to gossip probes.",
            node => node.Gossip.Suspicions);
        Count("pinyon.gossip.refutations", "{refutation}",
            "Times that this node refuted a rumor that it had failed.",
            node => node.Gossip.Refutes);
        Count("pinyon.gossip.false_deaths", "{member}",
            "Members that this node considered dead but that turned out to be alive.",
            node => node.Gossip.FalseDeaths);
        Count("pinyon.gossip.changes", "{change}",
            "Changes to this node's gossip member table, such as joins, suspicions and deaths.",
            node => node.Gossip.Changes);
        Count("pinyon.gossip.dropped", "{message}",
            "Gossip messages dropped as malformed, from another cluster or version, or too far in the future.",
            node => node.Gossip.Dropped);
        Level("pinyon.gossip.health", "{factor}",
            "Multiplier of the gossip probe timeouts: 1 if this node is healthy, up to 8 if it is slow or cut off.",
            node => node.Gossip.Health);
    }

    private void Count(string name, string unit, string description, Func<NodeStatistics, long> read) =>
        _meter.CreateObservableCounter(name, () => Read(name, read), unit, description);

    private void Level(string name, string unit, string description, Func<NodeStatistics, long> read) =>
        _meter.CreateObservableUpDownCounter(name, () => Read(name, read), unit, description);

    private void CountOf(string name, string unit, string description, Func<GroupStatistics, long> read) =>
        _meter.CreateObservableCounter(name, () => ReadGroups(name, read), unit, description);

    private void LevelOf(string name, string unit, string description, Func<GroupStatistics, long> read) =>
        _meter.CreateObservableUpDownCounter(name, () => ReadGroups(name, read), unit, description);

    private IEnumerable<Measurement<long>> Read(string name, Func<NodeStatistics, long> read) =>
        _readings.For(name) is { } reading ? [new(read(reading.Node), _nodeTag)] : [];

    private IEnumerable<Measurement<long>> ReadGroups(string name, Func<GroupStatistics, long> read) =>
        _readings.For(name) is { } reading
            ? reading.Groups.Select(group =>
                new Measurement<long>(read(group.Value), _nodeTag, new("pinyon.group", group.Key)))
            : [];

    private IEnumerable<Measurement<long>> Links()
    {
        if (_readings.For(LinksName) is not { } reading) return [];
        NodeStatistics now = reading.Node;
        return
        [
            new(now.LinksOpen, _nodeTag, new("pinyon.state", "open")),
            new(now.LinksDown, _nodeTag, new("pinyon.state", "down")),
            new(now.LinksUnused, _nodeTag, new("pinyon.state", "unused")),
        ];
    }

    private IEnumerable<Measurement<long>> ReadPeerPortConnections()
    {
        if (_readings.For(PeerPortConnectionsName) is not { } reading) return [];
        PortStatistics port = reading.Node.Port;
        return
        [
            new(port.Arriving, _nodeTag, new("pinyon.type", "pending")),
            new(port.Lanes, _nodeTag, new("pinyon.type", "peer")),
            new(port.Connections, _nodeTag, new("pinyon.type", "bulk")),
        ];
    }
}
