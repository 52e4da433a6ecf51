using Pinyon.Analysis;

namespace Pinyon.Reports;

/// <summary>
/// A member's description of its own state, for operators. It contains hot keys, but no cached values and no secrets.
/// </summary>
/// <remarks>
/// Members of different versions exchange this type as JSON, and ignore unknown properties. A property that is added
/// later must therefore not be <c>required</c>.
/// </remarks>
internal sealed record MemberReport
{
    /// <summary>The <see cref="Status"/> of a node that cannot join its cluster yet, and refuses writes.</summary>
    public const string Waiting = "waiting";

    /// <summary>The <see cref="Status"/> of a member that has not yet received its slots after its start.</summary>
    public const string Joining = "joining";

    /// <summary>The <see cref="Status"/> of a member that should receive traffic.</summary>
    public const string Ready = "ready";

    /// <summary>The <see cref="Status"/> of a server that has lost most of its cluster, and serves nothing.</summary>
    public const string CutOff = "cut_off";

    /// <summary>The <see cref="Status"/> of a member that is leaving the cluster or shutting down.</summary>
    public const string Draining = "draining";

    /// <summary>The <see cref="Status"/> of a node that runs alone, because another node has taken its name.</summary>
    public const string Separated = "separated";

    public required string Name { get; init; }

    /// <summary>The version of Pinyon that the member runs, such as <c>1.2.0</c>.</summary>
    public required string Version { get; init; }

    /// <summary>The newest version of the peer protocol that the member speaks. Version 2 does not report it.</summary>
    public int? Protocol { get; init; }

    /// <summary>The member's readiness: <see cref="Ready"/>, or one of the other constants of this type.</summary>
    public required string Status { get; init; }

    /// <summary>A sentence that explains why the member is not ready, or null if it is ready.</summary>
    public string? NotReadyReason { get; init; }

    /// <summary>The degraded states that an operator should investigate.</summary>
    public required IReadOnlyList<HealthProblem> Problems { get; init; }

    /// <summary>Identifies one start of the member. All counters restart at zero when the run ID changes.</summary>
    public ulong RunId { get; init; }

    /// <summary>The checksum of the member's slot table. Members with equal checksums agree on all owners.</summary>
    public ulong RingChecksum { get; init; }

    /// <summary>The member's wall clock when it created the report.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>The milliseconds between the arrival of the request for this report and <see cref="Time"/>.</summary>
    public int ProcessingMs { get; init; }

    /// <summary>The milliseconds since the member started, by its monotonic clock.</summary>
    public long UptimeMs { get; init; }

    /// <summary>The number of slots of which the member is the current owner.</summary>
    public int ServedSlots { get; init; }

    public MigrationStatistics Migration { get; init; }

    /// <summary>
    /// The estimated fraction of its entries that the running migration has sent to other members, from 0 to 1, or null
    /// if the member is not sending any.
    /// </summary>
    public double? MigrationProgress { get; init; }

    /// <summary>The memory budget for the entries of all groups, in bytes.</summary>
    public long BudgetBytes { get; init; }

    /// <summary>The used part of <see cref="BudgetBytes"/>.</summary>
    public long UsedBytes { get; init; }

    /// <summary>The resident memory of the member's whole process, in bytes.</summary>
    public long ProcessBytes { get; init; }

    /// <summary>The memory limit of the member's container, or else the memory of its machine, in bytes.</summary>
    public long MemoryLimitBytes { get; init; }

    /// <summary>Whether a full cache would leave too little of the memory limit for the rest of the process.</summary>
    public bool IsMemoryOvercommitted { get; init; }

    /// <summary>
    /// The number of file descriptors in use. Set only on Linux, and only in a diagnosis (the extended report that
    /// <c>pinyon doctor</c> requests).
    /// </summary>
    public int? OpenFiles { get; init; }

    /// <summary>The process's limit on file descriptors, or null if it is unknown or unlimited.</summary>
    public int? OpenFileLimit { get; init; }

    /// <summary>When the certificate chain of the peer port expires, or null if the member has none.</summary>
    public DateTimeOffset? PeerCertificateExpiry { get; init; }

    /// <summary>When the certificate chain for clients expires, or null if the member does not serve HTTPS.</summary>
    public DateTimeOffset? HttpsCertificateExpiry { get; init; }

    /// <summary>The advertised <c>host:port</c> for Redis Cluster clients, or null if the member has none.</summary>
    public string? RespClusterAddress { get; init; }

    /// <summary>Whether the port at <see cref="RespClusterAddress"/> accepts connections.</summary>
    public bool IsRespClusterPortOpen { get; init; }

    /// <summary>The node's settings that should be the same on all members, by configuration key.</summary>
    public required IReadOnlyDictionary<string, string> Settings { get; init; }

    /// <summary>The groups that the member stores, sorted by name.</summary>
    public required IReadOnlyList<GroupReport> Groups { get; init; }

    /// <summary>The names of the members that did not answer this member's ping. Set only in a diagnosis.</summary>
    public IReadOnlyList<string>? UnreachableMembers { get; init; }

    /// <inheritdoc cref="SlowLinkMonitor.SlowLinks"/>
    public IReadOnlyList<string>? SlowLinks { get; init; }

    /// <summary>
    /// The number of recent crashes of each other member that keeps crashing. Set only in a diagnosis or an analysis.
    /// </summary>
    public IReadOnlyDictionary<string, int>? CrashLoops { get; init; }

    /// <summary>Whether the member's process has replaced a crashed one within the last ten minutes.</summary>
    public bool HasCrashed { get; init; }

    /// <summary>The requests of the member's most active clients. Set only for an analysis.</summary>
    public IReadOnlyList<ClientLoad>? ClientLoads { get; init; }

    /// <summary>The members that have failed recently or are still awaited, and are no longer listed.</summary>
    public IReadOnlyList<string>? LostMembers { get; init; }

    /// <summary>The last address of each of the <see cref="LostMembers"/>.</summary>
    public IReadOnlyDictionary<string, string>? LostAddresses { get; init; }

    /// <summary>The number of members that a member counts while it waits for silent ones, or else null.</summary>
    public int? AwaitedClusterSize { get; init; }

    /// <summary>The member's observations of keys and requests. Set only for an analysis.</summary>
    public NodeSnapshot? Analysis { get; init; }
}
