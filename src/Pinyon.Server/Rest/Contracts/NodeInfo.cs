using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>A node's description of its own state.</summary>
internal sealed record NodeInfo
{
    [Description("The name of the node.")]
    public required string Name { get; init; }

    [Description("The version of Pinyon that the node runs.")]
    public required string Version { get; init; }

    [Description("One of waiting, joining, ready, draining and separated, as in the readiness probe.")]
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
