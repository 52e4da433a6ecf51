using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>A node's description of its own state.</summary>
internal sealed record NodeInfo
{
    [Description("The name of the node.")]
    public required string Name { get; init; }

    [Description("The version of Pinyon that the node runs.")]
    public required string Version { get; init; }

    [Description("The newest version of the peer protocol that the node speaks. Absent for version 2.")]
    public int? Protocol { get; init; }

    [Description("One of waiting, joining, ready, cut_off, draining and separated, as in the readiness probe.")]
    public required string Status { get; init; }

    [Description("Why the node is not ready. Absent if it is ready.")]
    public string? NotReadyReason { get; init; }

    [Description("The degraded states that an operator should investigate.")]
    public required IReadOnlyList<NodeProblem> Problems { get; init; }

    [Description("Identifies one start of the node. All counters restart at zero when it changes.")]
    public required string RunId { get; init; }

    [Description("The node's wall clock when it created this report.")]
    public required DateTimeOffset Time { get; init; }

    [Description("The time since the node started. Use it to compute rates from the counters.")]
    public required long UptimeMs { get; init; }

    [Description("The checksum of the node's slot table. Nodes with equal checksums agree on all owners.")]
    public required string RingChecksum { get; init; }

    [Description("The number of slots that the node serves now. It lags behind assignedSlots during a migration.")]
    public required int ServedSlots { get; init; }

    [Description("The state of slot migration to and from the node.")]
    public required MigrationInfo Migration { get; init; }

    [Description("The node's memory use and limits.")]
    public required MemoryInfo Memory { get; init; }

    [Description("The number of file descriptors in use. Present only in a diagnosis, and only on Linux.")]
    public int? OpenFiles { get; init; }

    [Description("The limit on file descriptors. Absent if it is unknown or unlimited.")]
    public int? OpenFileLimit { get; init; }

    [Description("When the certificate chain of the peer port expires.")]
    public DateTimeOffset? PeerCertificateExpiry { get; init; }

    [Description("When the certificate chain for clients expires.")]
    public DateTimeOffset? HttpsCertificateExpiry { get; init; }

    [Description("The settings that should be the same on all members, by configuration key.")]
    public required IReadOnlyDictionary<string, string> Settings { get; init; }

    [Description("The groups that the node stores, sorted by name.")]
    public required IReadOnlyList<NodeGroupInfo> Groups { get; init; }

    [Description("The members that did not answer the node's ping. Present only in a diagnosis.")]
    public IReadOnlyList<string>? UnreachableMembers { get; init; }
}

/// <summary>The memory use and limits of one node.</summary>
internal sealed record MemoryInfo
{
    [Description("The memory that the entries of all groups use.")]
    public required long UsedBytes { get; init; }

    [Description("The memory budget for the entries of all groups.")]
    public required long BudgetBytes { get; init; }

    [Description("The resident memory of the whole process.")]
    public required long ProcessBytes { get; init; }

    [Description("The memory limit of the container, or else the memory of the machine.")]
    public required long LimitBytes { get; init; }

    [Description("Whether a full cache would leave too little of the limit for the rest of the process.")]
    public required bool Overcommitted { get; init; }
}

/// <summary>The state of slot migration to and from one node.</summary>
internal sealed record MigrationInfo
{
    [Description("The number of slots that the node still has to migrate to other members.")]
    public required long SlotsMigrating { get; init; }

    [Description("The number of slots that the node still expects from other members.")]
    public required long SlotsImporting { get; init; }

    [Description("The estimated fraction of the running migration that the node has sent, from 0 to 1.")]
    public double? Progress { get; init; }

    [Description("The number of slots that the node has migrated since it started.")]
    public required long SlotsMigrated { get; init; }

    [Description("The number of entries that the node has migrated since it started.")]
    public required long EntriesSent { get; init; }

    [Description("The size of the keys and values that the node has migrated since it started.")]
    public required long BytesSent { get; init; }
}

/// <summary>The state of one cache group on one node.</summary>
internal sealed record NodeGroupInfo
{
    [Description("The name of the group.")]
    public required string Name { get; init; }

    [Description("False if the node stores the group only because other members declare it.")]
    public required bool Declared { get; init; }

    [Description("The group's statistics on the node.")]
    public required GroupCounts Statistics { get; init; }

    [Description("The used fraction of the node's limit on entries that may not be evicted. Absent if there are none.")]
    public double? UnevictableUsage { get; init; }

    [Description("The keys that the node serves most often, from its store or its near cache.")]
    public required IReadOnlyList<HotKeyInfo> HotKeys { get; init; }

    [Description("The group's settings on the node, by configuration key. Present only in a diagnosis.")]
    public IReadOnlyDictionary<string, string>? Settings { get; init; }
}

/// <summary>A degraded state of a node that an operator should investigate.</summary>
internal sealed record NodeProblem
{
    [Description("One of foreign_node, membership, ring_mismatch, unreachable_members, lost_members, crash_loop, "
        + "missing_replicas, groups, origin, unstored_copies, dropped_entries, full_group, slow_member, "
        + "connection_limit, pending_removals, refused_updates, stuck_thread, open_access, restarted_member and "
        + "needs_restart. Later versions can add codes.")]
    public required string Code { get; init; }

    [Description("A description of the problem.")]
    public required string Message { get; init; }

    [Description("What to do about the problem. Absent if that follows from the code.")]
    public string? Advice { get; init; }

    [Description("Whether the problem makes requests fail.")]
    public bool Severe { get; init; }
}
