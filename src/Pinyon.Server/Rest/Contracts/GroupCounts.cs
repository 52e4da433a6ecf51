using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The statistics of a cache group. Counters are totals since each member started.</summary>
internal sealed record GroupCounts
{
    [Description("The number of keys that were read. Only the member that answered a read counts it.")]
    public required long Reads { get; init; }

    [Description("The number of reads that were served from memory.")]
    public required long Hits { get; init; }

    [Description("The number of entries that were stored, including loaded, replicated and migrated entries.")]
    public required long Writes { get; init; }

    [Description("The number of loads that were started.")]
    public required long Loads { get; init; }

    [Description("The number of loads that failed or timed out.")]
    public required long LoadErrors { get; init; }

    [Description("The number of keys whose operation failed in a load, or in an unreachable, busy or slow cache.")]
    public long Failures { get; init; }

    [Description("The number of entries that were evicted to free memory.")]
    public required long Evictions { get; init; }

    [Description("The number of stored entries, including replicas.")]
    public required long Entries { get; init; }

    [Description("The memory that stored entries and near caches use.")]
    public required long UsedBytes { get; init; }

    [Description("The memory that the group is guaranteed. A group can borrow unused memory from others.")]
    public required long BudgetBytes { get; init; }
}
