using System.Diagnostics.Metrics;

namespace Pinyon.Diagnostics;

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
    private readonly StatisticsSnapshotCache _snapshots;

    /// <summary>Creates the node's observable instruments on <paramref name="meter"/>.</summary>
    /// <param name="meter">The meter that owns the instruments.</param>
    /// <param name="name">The node's name, which every measurement carries as the <c>pinyon.node</c> tag.</param>
    /// <param name="snapshots">Provides the statistics snapshot for each collection.</param>
    public NodeInstruments(Meter meter, string name, StatisticsSnapshotCache snapshots)
    {
        _meter = meter;
        _nodeTag = new("pinyon.node", name);
        _snapshots = snapshots;
        AddNodeInstruments();
        AddGroupInstruments();
        AddNearCacheAndReplicationInstruments();
        AddPeerPortInstruments();
        AddGossipInstruments();
    }

    /// <summary>Stops reporting measurements, because the node is shutting down.</summary>
    public void Dispose() => _snapshots.Dispose();

    private void AddNodeInstruments()
    {
        AddUpDownCounter("pinyon.memory.limit", "By",
            "The memory budget that all groups of this node share, in bytes.",
            node => node.BudgetBytes);
        AddCounter("pinyon.peer.calls", "{call}",
            "Calls from this node to other members. A batch for one owner counts as one call.",
            node => node.PeerCalls);
        AddCounter("pinyon.peer.errors", "{call}",
            "Calls to other members that failed or timed out.",
            node => node.PeerErrors);
        AddCounter(
            "pinyon.peer.requests", "{request}", "Requests received from other members.", node => node.PeerRequests);
        AddCounter("pinyon.peer.ring_mismatches", "{request}",
            "Requests received from members whose member list differs from this node's.",
            node => node.RingMismatches);
        AddCounter("pinyon.redirects", "{key}",
            "Requested keys that this node redirected because another member owns them.",
            node => node.Redirects);
        AddCounter("pinyon.writes.past_deadline", "{write}",
            "Writes rejected because they arrived after their deadline.",
            node => node.WritesPastDeadline);
        AddCounter("pinyon.leases.lost", "{lease}",
            "Read leases that were lost while their near-cache entries were in use.",
            node => node.LeasesLost);
        AddCounter("pinyon.leases.waits", "{wait}",
            "Writes that waited for an unresponsive member's read lease to expire.",
            node => node.LeaseWaits);
        AddCounter("pinyon.transactions.lock_waits", "{wait}",
            "Requests that waited for keys that a transaction, a script or a slow command had locked.",
            node => node.LockWaits);
        AddCounter("pinyon.transactions.restarts", "{restart}",
            "Attempts of distributed transactions that were abandoned and repeated, usually after a lock conflict.",
            node => node.TransactionRestarts);
        AddCounter("pinyon.clocks.ahead", "{clock}",
            "Times that another member's clock was more than a minute ahead of this node's.",
            node => node.ClocksAhead);
        AddCounter("pinyon.messages.rejected", "{message}",
            "Large messages that timed out waiting for the message budget.",
            node => node.Messages.Rejected);
        AddCounter("pinyon.membership.errors", "{error}",
            "Exceptions thrown by the membership provider.",
            node => node.MembershipErrors);
        AddCounter("pinyon.migration.slots.migrated", "{slot}",
            "Slots that this node has migrated to other members.",
            node => node.Migration.SlotsMigrated);
        AddCounter("pinyon.migration.entries", "{entry}",
            "Entries sent to other members during slot migration.",
            node => node.Migration.Entries);
        AddCounter("pinyon.migration.bytes", "By",
            "Bytes of keys and values sent to other members during slot migration.",
            node => node.Migration.Bytes);
        AddCounter("pinyon.migration.entries.dropped", "{entry}",
            "Entries dropped after a member's outage, because they may have been deleted during the outage.",
            node => node.Migration.EntriesDropped);
        AddUpDownCounter("pinyon.migration.slots.migrating", "{slot}",
            "Slots that this node still has to migrate to other members.",
            node => node.Migration.SlotsMigrating);
        AddUpDownCounter("pinyon.migration.slots.importing", "{slot}",
            "Slots that are assigned to this node but have not been imported yet.",
            node => node.Migration.SlotsImporting);
        AddUpDownCounter("pinyon.replication.slots.under_replicated", "{slot}",
            "Slots that this node serves, and that have too few complete, reachable replicas.",
            node => node.UnderReplicatedSlots);
        AddUpDownCounter("pinyon.nodes.cut_off", "{node}",
            "One while this node is cut off from most of its cluster and serves nothing, and otherwise zero.",
            node => node.IsCutOff ? 1 : 0);
        AddUpDownCounter("pinyon.links.slow", "{link}",
            "Links to members on which most recent pings took more than 50 ms, up to six.", node => node.LinksSlow);
        _meter.CreateObservableUpDownCounter(LinksName, ReadLinks, "{link}",
            "Links to other members, by state: open, down (unreachable) or unused.");
    }

    private void AddGroupInstruments()
    {
        AddPatternCounter(PatternCount.Reads, "{key}",
            "Reads that this node answered from its store, near cache or L1 cache, as hits or by miss cause, and reads "
            + "that failed without reaching an owner.");
        AddPatternCounter(PatternCount.UnusableHits, "{key}",
            "Hits at a key's owner that were misses for a .NET reader: unreadable, or kept only for fail-safe.");
        AddPatternCounter(PatternCount.Audits, "{audit}", "Hits whose value was compared with the origin.");
        AddGroupCounter("pinyon.failures", "{key}",
            "Keys for which a caller's operation failed, because the cache was unreachable, overloaded or too slow, or "
            + "because a load failed.",
            group => group.Failures);
        AddGroupCounter("pinyon.loads.started", "{load}",
            "Loads that this node started, after concurrent requests for a key were merged.",
            group => group.LoadsDeduplicated);
        AddGroupCounter(
            "pinyon.loads.errors", "{load}", "Loads that failed or timed out.", group => group.LocalLoadErrors);
        AddGroupCounter("pinyon.loads.bytes", "By", "Bytes of the loaded values.", group => group.Loader.Bytes);
        AddGroupCounter("pinyon.stale_answers", "{key}",
            "Reads that this node answered with an expired value. They count as misses.",
            group => group.StaleAnswers);
        AddGroupCounter(
            "pinyon.writes", "{entry}", "Entries written to the store on this node.", group => group.Store.Writes);
        AddGroupCounter("pinyon.evictions", "{entry}",
            "Entries evicted to free space for other entries.",
            group => group.Store.Evicted);
        AddGroupCounter(
            "pinyon.expirations", "{entry}", "Entries removed because they expired.", group => group.Store.Expired);
        AddGroupCounter("pinyon.writes.too_large", "{write}",
            "Writes rejected because the value is too large for the store.",
            group => group.Store.Rejected);
        AddGroupCounter("pinyon.writes.out_of_memory", "{write}",
            "Writes rejected because entries that may not be evicted left no space.",
            group => group.OutOfMemoryWrites);
        AddGroupUpDownCounter(
            "pinyon.entries", "{entry}", "Entries currently stored on this node.", group => group.Store.Entries);
        AddGroupUpDownCounter("pinyon.oversized_slot.entries", "{entry}",
            "Estimated entries in a slot that holds a tenth or more of the group's entries on this node, or 0.",
            group => group.OversizedSlotEntries);
        AddGroupUpDownCounter("pinyon.memory.usage", "By",
            "Memory used by the group's store on this node, in bytes.",
            group => group.Store.Bytes);
        AddGroupUpDownCounter("pinyon.memory.guaranteed", "By",
            "Memory that the group is guaranteed on this node, in bytes. The group can borrow more.",
            group => group.BudgetBytes);
        AddGroupUpDownCounter("pinyon.memory.unevictable", "By",
            "Memory used by entries that may not be evicted, in bytes. Its limit is 3/4 of the guaranteed memory.",
            group => group.UnevictableBytes);
    }

    private void AddNearCacheAndReplicationInstruments()
    {
        AddGroupUpDownCounter("pinyon.near_cache.entries", "{entry}",
            "Entries of other members that are currently in this node's near cache.",
            group => group.NearCache.Entries);
        AddGroupUpDownCounter("pinyon.near_cache.bytes", "By",
            "Memory used by near-cache entries, in bytes.",
            group => group.NearCache.Bytes);
        AddGroupCounter(
            "pinyon.near_cache.hits", "{key}", "Reads served from the near cache.", group => group.NearCache.Hits);
        AddGroupCounter("pinyon.near_cache.granted", "{entry}",
            "Entries that this node allowed other members to store in their near caches.",
            group => group.NearCache.Granted);
        AddGroupCounter("pinyon.near_cache.refused", "{entry}",
            "Copies that this node refused for lack of memory to track them.",
            group => group.NearCache.Refused);
        AddGroupCounter("pinyon.near_cache.invalidations", "{entry}",
            "Near-cache invalidations sent by this node, counted per key and lease holder.",
            group => group.NearCache.Invalidations);
        AddGroupCounter("pinyon.near_cache.evictions", "{entry}",
            "Near-cache entries evicted to free space.",
            group => group.NearCache.Evicted);
        AddGroupCounter("pinyon.replication.entries", "{entry}",
            "Writes and removals that replicas accepted from this node, counted per replica.",
            group => group.Replicas.Replicated);
        AddGroupCounter("pinyon.replication.skipped", "{entry}",
            "Writes and removals that a replica missed because it was unreachable, too slow or out of space.",
            group => group.Replicas.Skipped);
        AddGroupCounter("pinyon.replication.unstored", "{entry}",
            "Replicated or migrated entries that were too large for this node, or unevictable and without space.",
            group => group.UnstoredCopies);
        AddGroupCounter("pinyon.fallback.reads", "{key}",
            "Keys read from a fallback node because their owner was unreachable.",
            group => group.Replicas.FallbackReads);
    }

    private void AddPeerPortInstruments()
    {
        _meter.CreateObservableUpDownCounter(PeerPortConnectionsName, ReadPeerPortConnections, "{connection}",
            "Open connections to the peer port, by type: pending (in the handshake), peer (TCP), tunneled or client.");
        AddCounter("pinyon.peer_port.closed", "{connection}",
            "Connections to the peer port that were closed for failing to authenticate or exceeding a limit.",
            node => node.PeerPort.Closed);
        AddCounter("pinyon.peer_port.rejected", "{request}",
            "Requests from other members that were rejected because too many were already waiting.",
            node => node.PeerPort.Rejected);
        AddCounter("pinyon.peer_port.foreign_contacts", "{contact}",
            "Contacts, in either direction, that were refused because the other node is not a member of this cluster.",
            node => node.PeerPort.ForeignContacts);
        AddUpDownCounter("pinyon.peer_port.buffered_bytes", "By",
            "Bytes of partial frames and unread replies, on peer connections that buffer 64 KB or more.",
            node => node.PeerPort.BufferedBytes);
    }

    private void AddGossipInstruments()
    {
        AddCounter("pinyon.gossip.suspicions", "{member}",
            "Times that this node suspected a member that did not reply to gossip probes.",
            node => node.Gossip.Suspicions);
        AddCounter("pinyon.gossip.refutations", "{refutation}",
            "Times that this node refuted a rumor that it had failed.",
            node => node.Gossip.Refutations);
        AddCounter("pinyon.gossip.false_deaths", "{member}",
            "Members that this node considered dead but that turned out to be alive.",
            node => node.Gossip.FalseDeaths);
        AddCounter("pinyon.gossip.changes", "{change}",
            "Changes to this node's gossip member table, such as joins, suspicions and deaths.",
            node => node.Gossip.Changes);
        AddCounter("pinyon.gossip.dropped", "{message}",
            "Gossip messages dropped as malformed, from an incompatible version, or too far in the future.",
            node => node.Gossip.Dropped);
        AddUpDownCounter("pinyon.gossip.health", "{factor}",
            "Multiplier of the gossip probe timeouts: 1 if this node is healthy, up to 8 if it is slow or cut off.",
            node => node.Gossip.LocalHealthMultiplier);
    }

    private void AddCounter(string name, string unit, string description, Func<NodeStatistics, long> read) =>
        _meter.CreateObservableCounter(name, () => ReadNode(name, read), unit, description);

    private void AddUpDownCounter(string name, string unit, string description, Func<NodeStatistics, long> read) =>
        _meter.CreateObservableUpDownCounter(name, () => ReadNode(name, read), unit, description);

    private void AddGroupCounter(string name, string unit, string description, Func<GroupStatistics, long> read) =>
        _meter.CreateObservableCounter(name, () => ReadGroups(name, read), unit, description);

    private void AddGroupUpDownCounter(
        string name, string unit, string description, Func<GroupStatistics, long> read) =>
        _meter.CreateObservableUpDownCounter(name, () => ReadGroups(name, read), unit, description);

    private void AddPatternCounter(string name, string unit, string description) =>
        _meter.CreateObservableCounter(name, () => ReadPatterns(name), unit, description);

    private IEnumerable<Measurement<long>> ReadPatterns(string name) =>
        (_snapshots.GetSnapshot(name)?.PatternCounts ?? [])
            .Where(count => count.Instrument == name)
            .Select(count => new Measurement<long>(
                count.Value,
                _nodeTag,
                new("pinyon.group", count.Group),
                new("pinyon.pattern", count.Pattern),
                new("pinyon.result", count.Result)));

    private IEnumerable<Measurement<long>> ReadNode(string name, Func<NodeStatistics, long> read) =>
        _snapshots.GetSnapshot(name) is { } snapshot ? [new(read(snapshot.Node), _nodeTag)] : [];

    private IEnumerable<Measurement<long>> ReadGroups(string name, Func<GroupStatistics, long> read) =>
        _snapshots.GetSnapshot(name) is { } snapshot
            ? snapshot.Groups.Select(group =>
                new Measurement<long>(read(group.Value), _nodeTag, new("pinyon.group", group.Key)))
            : [];

    private IEnumerable<Measurement<long>> ReadLinks()
    {
        if (_snapshots.GetSnapshot(LinksName) is not { } snapshot) return [];
        NodeStatistics statistics = snapshot.Node;
        return
        [
            new(statistics.LinksOpen, _nodeTag, new("pinyon.state", "open")),
            new(statistics.LinksDown, _nodeTag, new("pinyon.state", "down")),
            new(statistics.LinksUnused, _nodeTag, new("pinyon.state", "unused")),
        ];
    }

    private IEnumerable<Measurement<long>> ReadPeerPortConnections()
    {
        if (_snapshots.GetSnapshot(PeerPortConnectionsName) is not { } snapshot) return [];
        PeerPortStatistics port = snapshot.Node.PeerPort;
        return
        [
            new(port.PendingConnections, _nodeTag, new("pinyon.type", "pending")),
            new(port.PeerConnections, _nodeTag, new("pinyon.type", "peer")),
            new(port.TunneledConnections, _nodeTag, new("pinyon.type", "tunneled")),
            new(port.ClientConnections, _nodeTag, new("pinyon.type", "client")),
        ];
    }
}
