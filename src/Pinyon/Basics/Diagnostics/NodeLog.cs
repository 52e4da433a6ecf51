using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>The log messages of a node. The event IDs are stable, and are listed in the telemetry reference.</summary>
internal static partial class NodeLog
{
    [LoggerMessage(1, LogLevel.Information,
        "Joined: {Joined}. Ring {RingChecksum:x16}, members: {MemberCount}.")]
    public static partial void MembersJoined(ILogger logger, int memberCount, ulong ringChecksum, string joined);

    [LoggerMessage(8, LogLevel.Information,
        "Departed: {Departed}. Ring {RingChecksum:x16}, members: {MemberCount}.")]
    public static partial void MembersLeft(ILogger logger, int memberCount, ulong ringChecksum, string departed);

    [LoggerMessage(2, LogLevel.Information, "Member {Member} at {Address} is reachable.")]
    public static partial void LinkOpened(ILogger logger, string member, string address);

    [LoggerMessage(3, LogLevel.Warning,
        "Member {Member} at {Address} is down, because it {Reason}. Another member (its fallback node) serves its keys "
        + "until it returns. If this persists, check that member and the network.")]
    public static partial void LinkDown(ILogger logger, string member, string address, string reason);

    [LoggerMessage(36, LogLevel.Warning, "This node may be cut off from other members. {Problem}")]
    public static partial void MembersMissing(ILogger logger, string problem);

    [LoggerMessage(38, LogLevel.Warning,
        "This node is not ready and refuses writes, because it has not joined its cluster. {Obstacle}")]
    public static partial void NotJoined(ILogger logger, string obstacle);

    [LoggerMessage(48, LogLevel.Warning, "This node has stopped serving, because its entries may be stale. {Reason}")]
    public static partial void CutOff(ILogger logger, string reason);

    [LoggerMessage(49, LogLevel.Information, "This node is no longer cut off, and serves again.")]
    public static partial void CutOffEnded(ILogger logger);

    [LoggerMessage(95, LogLevel.Information,
        "The application writes to the cache while it starts, so it waits up to {Timeout} for this node to join its "
        + "cluster. {Obstacle}")]
    public static partial void WriteAwaitsJoin(ILogger logger, TimeSpan timeout, string obstacle);

    [LoggerMessage(96, LogLevel.Warning,
        "Too many removals in the group {Group} have failed to repeat each of them. This instance will clear the group "
        + "when it reaches the cluster, so keep it running.")]
    public static partial void PendingRemovalsOverflowed(ILogger logger, string group);

    [LoggerMessage(94, LogLevel.Information,
        "The application has changed cached data before this instance has joined its cluster, so no new value was "
        + "stored. Other instances can serve the old entries until this one has joined and removed them.")]
    public static partial void WritesDeferred(ILogger logger);

    [LoggerMessage(97, LogLevel.Error,
        "This instance stops without having replayed its pending removals in the group {Group} (count: {Count}). "
        + "Other instances can serve those entries until they expire, unless you clear the group.")]
    public static partial void PendingRemovalsLost(ILogger logger, int count, string group);

    [LoggerMessage(98, LogLevel.Warning, "{Node} No data is exchanged with it. " + ProtocolVersions.Remedy)]
    public static partial void IncompatibleNode(ILogger logger, string node);

    [LoggerMessage(93, LogLevel.Information, "Not joining a cluster yet. {Obstacle}")]
    public static partial void JoinDelayed(ILogger logger, string obstacle);

    [LoggerMessage(69, LogLevel.Warning,
        "This node stops waiting and founds a new cluster, although {Cause}. If a cluster is running there, the two "
        + "cache separately. Repair the network, or remove the address from discovery.")]
    public static partial void FoundingWaitTimedOut(ILogger logger, string cause);

    [LoggerMessage(65, LogLevel.Information,
        "This client is connected to its cluster. Servers: {Count}. EnableLocalCache: {LocalCache}.")]
    public static partial void ClientConnected(ILogger logger, int count, string localCache);

    [LoggerMessage(110, LogLevel.Information,
        "The server {Member} advertises {Address}, where this client cannot reach it, so the client uses {Forward}.")]
    public static partial void ServerForwarded(ILogger logger, string member, HostPort address, HostPort forward);

    [LoggerMessage(67, LogLevel.Warning,
        "This client cannot use the server {Member} at {Address}: it {Reason}. Check that the server is running. If "
        + "it is behind NAT or in a container, add a forwarded port for it to Servers, or set its --advertise to a "
        + "reachable address.")]
    public static partial void ServerDown(ILogger logger, string member, string address, string reason);

    [LoggerMessage(66, LogLevel.Warning,
        "This client reaches no server, so it caches only briefly and writes fail. {Problem}")]
    public static partial void ClientDisconnected(ILogger logger, string problem);

    [LoggerMessage(45, LogLevel.Warning,
        "Group {Group} is full of entries that may not be evicted (failed writes: {Count}). Delete entries, add memory "
        + "or nodes, or widen the group's eviction scope.")]
    public static partial void GroupFull(ILogger logger, long count, string group);

    [LoggerMessage(35, LogLevel.Warning,
        "{Description} This node exchanges no data with that node. If it should be a member, give both nodes the same "
        + "cluster name and the same member list, seeds or DNS name. Otherwise an address has been reused; remove it "
        + "from the configuration that still names it.")]
    public static partial void ForeignNode(ILogger logger, string description);

    [LoggerMessage(4, LogLevel.Warning,
        "The membership provider threw an exception. This node retains its current member list and retries in a "
        + "second.")]
    public static partial void MembershipFailed(ILogger logger, Exception exception);

    [LoggerMessage(5, LogLevel.Warning,
        "This node could not serve other members' keys from its near cache (lost read leases: {Count}). Reads of "
        + "those keys had to go to their owners, which is slower. Check for network delays or process pauses.")]
    public static partial void ReadLeasesLost(ILogger logger, long count);

    [LoggerMessage(6, LogLevel.Warning,
        "A member's clock is more than a minute ahead of this machine's clock. Synchronize the clocks of all nodes, "
        + "because the order of writes depends on them.")]
    public static partial void ClockAhead(ILogger logger);

    [LoggerMessage(7, LogLevel.Information, "Group {Group} is guaranteed {Size}.")]
    public static partial void GroupMemory(ILogger logger, string group, string size);

    [LoggerMessage(10, LogLevel.Warning,
        "Other nodes have been using a different member list for more than 10 s, so reads can be stale. Give every "
        + "node the same list, so that all agree on which member owns each key.")]
    public static partial void RingMismatch(ILogger logger);

    [LoggerMessage(11, LogLevel.Warning,
        "Calls to other members failed or timed out: {Count}. Check that the other members are running and not "
        + "overloaded, and that the network is healthy.")]
    public static partial void PeerErrors(ILogger logger, long count);

    [LoggerMessage(12, LogLevel.Warning,
        "Writes that were rejected because they arrived after their deadline: {Count}. Check for overload, process "
        + "pauses or clock differences between nodes.")]
    public static partial void WritesPastDeadline(ILogger logger, long count);

    [LoggerMessage(14, LogLevel.Warning,
        "Large messages between members that timed out while they waited for the message budget: {Count}. Raise "
        + "{Option} to allow more large messages at a time.")]
    public static partial void MessageBudgetTimeouts(ILogger logger, long count, string option);

    [LoggerMessage(24, LogLevel.Warning,
        "This node was paused or cut off. Other members serve its keys until it has received the missed writes.")]
    public static partial void CatchingUp(ILogger logger);

    [LoggerMessage(18, LogLevel.Information, "Migrating to {Member} (slots: {Slots:N0}).")]
    public static partial void MigrationStarted(ILogger logger, int slots, string member);

    [LoggerMessage(19, LogLevel.Information,
        "Finished migrating to {Member} (slots: {Slots:N0}, entries: {Entries:N0}).")]
    public static partial void MigrationCompleted(ILogger logger, int slots, string member, long entries);

    [LoggerMessage(20, LogLevel.Information,
        "Resynced {Size} of replicas to {Member} (slots: {Slots:N0}, entries: {Entries:N0}).")]
    public static partial void ReplicaResynced(ILogger logger, string member, int slots, long entries, string size);

    [LoggerMessage(21, LogLevel.Warning,
        "Slot migration timed out (slots left: {Slots:N0}, entries left: up to {Missing:N0} of {Entries:N0}). "
        + "{Advice}")]
    public static partial void MigrationTimedOut(ILogger logger, int slots, long missing, long entries, string advice);

    [LoggerMessage(22, LogLevel.Warning,
        "Entries dropped after a member's outage: {Count:N0}. They may have been deleted during the outage, and the "
        + "records of those deletes have expired or did not fit in memory. The keys are now missing.")]
    public static partial void DroppedEntriesAfterOutage(ILogger logger, long count);

    [LoggerMessage(23, LogLevel.Information, "Sending to {Member}: {Size} so far (entries: {Entries:N0}).")]
    public static partial void MigrationProgress(ILogger logger, string member, long entries, string size);

    [LoggerMessage(46, LogLevel.Warning,
        "Replicas have been missing for 30 s or more. {Problem} Check that enough members are running.")]
    public static partial void ReplicasMissing(ILogger logger, string problem);

    [LoggerMessage(25, LogLevel.Information, "Importing (slots left: {Slots:N0}, stored entries: {Entries:N0}).")]
    public static partial void ImportProgress(ILogger logger, long slots, long entries);

    [LoggerMessage(26, LogLevel.Information, "Finished importing slots (stored entries: {Entries:N0}).")]
    public static partial void ImportCompleted(ILogger logger, long entries);

    [LoggerMessage(40, LogLevel.Information,
        "A member or client declares the group {Group}, so this node now stores its share of that group.")]
    public static partial void UndeclaredGroupCreated(ILogger logger, string group);

    [LoggerMessage(41, LogLevel.Information,
        "No member has declared the group {Group} for a minute, so this node has dropped the group's entries.")]
    public static partial void UndeclaredGroupDropped(ILogger logger, string group);

    [LoggerMessage(111, LogLevel.Warning,
        "The applications {Application} and {OtherApplication} share the group {Group}, so they overwrite and clear "
        + "each other's entries. Give each its own GroupPrefix; their EF Core commits still invalidate each other's "
        + "entries. To read each other's entries on purpose, give both the same prefix, which may be empty.")]
    public static partial void GroupShared(ILogger logger, string application, string otherApplication, string group);

    [LoggerMessage(42, LogLevel.Warning, "The members' groups do not match. {Problem}")]
    public static partial void GroupsDiffer(ILogger logger, string problem);

    [LoggerMessage(130, LogLevel.Information, "{Difference}")]
    public static partial void GroupChanging(ILogger logger, string difference);

    [LoggerMessage(43, LogLevel.Information, "The group settings of all reachable members match again.")]
    public static partial void GroupsAgree(ILogger logger);

    [LoggerMessage(44, LogLevel.Warning,
        "This node had no space for replicated or migrated entries of group {Group} that may not be evicted "
        + "(count: {Count}). They are lost, or have fewer replicas. Add memory or nodes, or delete entries.")]
    public static partial void CopiesNotStored(ILogger logger, long count, string group);

    [LoggerMessage(47, LogLevel.Warning,
        "This node refused replicated or migrated entries of group {Group} that are too large for its memory "
        + "(count: {Count}). They are lost, or have fewer replicas. Give it as much memory as the other members, or "
        + "divide large values among several keys.")]
    public static partial void CopiesTooLarge(ILogger logger, long count, string group);

    [LoggerMessage(37, LogLevel.Warning,
        "Slot {Slot} holds about {Percent}% of this node's entries of group {Group}, and a slot cannot be spread over "
        + "several members. If those keys share a hash tag (text in braces), give them different hash tags or turn off "
        + "the group's UseHashTags (hash-tags) option.")]
    public static partial void OversizedSlot(ILogger logger, int slot, int percent, string group);

    [LoggerMessage(60, LogLevel.Warning,
        "The loader of group {Group} failed: {Reason} Failures since the previous such message: {Count}. At most one "
        + "failure per minute is logged.")]
    public static partial void LoaderFailed(
        ILogger logger, string group, string reason, long count, Exception? exception);

    [LoggerMessage(15, LogLevel.Error,
        "An unexpected exception occurred while applying a membership change or migrating slots.")]
    public static partial void ViewChangeFailed(ILogger logger, Exception exception);

    [LoggerMessage(16, LogLevel.Error, "Periodic maintenance threw an exception. It is retried every 100 ms.")]
    public static partial void MaintenanceFailed(ILogger logger, Exception exception);

    [LoggerMessage(70, LogLevel.Warning, "A slow member delays requests. {Problem}")]
    public static partial void SlowMember(ILogger logger, string problem);

    [LoggerMessage(71, LogLevel.Information, "No reachable member is slow any more.")]
    public static partial void NoSlowMember(ILogger logger);

    [LoggerMessage(91, LogLevel.Warning, "Updates such as increments fail. {Problem}")]
    public static partial void UpdatesRefused(ILogger logger, string problem);

    [LoggerMessage(92, LogLevel.Information, "This node applies updates again.")]
    public static partial void UpdatesResumed(ILogger logger);

    [LoggerMessage(90, LogLevel.Error, "{Problem} Take a dump of the process for a bug report, and restart it.")]
    public static partial void StuckThread(ILogger logger, string problem);

    [LoggerMessage(17, LogLevel.Warning,
        "The membership provider did not stop within {Limit} of being cancelled. This node continues to shut down "
        + "without waiting for the provider.")]
    public static partial void MembershipStopTimedOut(ILogger logger, TimeSpan limit);

    [LoggerMessage(72, LogLevel.Debug, "{Operation} '{Key}' in group {Group}: slot {Slot}, owner {Member}.")]
    public static partial void OwnerChosen(
        ILogger logger, string operation, string key, string group, int slot, string member);

    [LoggerMessage(73, LogLevel.Debug,
        "{Operation} '{Key}' in group {Group}: slot {Slot}, failing over to {Member}, because the owner is down.")]
    public static partial void FailedOver(
        ILogger logger, string operation, string key, string group, int slot, string member);

    [LoggerMessage(74, LogLevel.Debug, "Get '{Key}' in group {Group}: served from this node's near cache.")]
    public static partial void NearCacheHit(ILogger logger, string key, string group);

    [LoggerMessage(75, LogLevel.Debug, "Loading '{Key}' in group {Group} from the origin.")]
    public static partial void LoadStarted(ILogger logger, string key, string group);
}
