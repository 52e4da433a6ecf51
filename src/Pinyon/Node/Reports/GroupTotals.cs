using System.Runtime.InteropServices;
using System.Text.Json.Serialization;

namespace Pinyon.Reports;

/// <summary>
/// The main statistics of a cache group, on one member or added up over several. Counters are totals since each member
/// started.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct GroupTotals
{
    /// <inheritdoc cref="GroupStatistics.Gets"/>
    public long Gets { get; init; }

    /// <summary>The part of <see cref="Gets"/> that was forwarded to another member, which counts it too.</summary>
    public long ForwardedGets { get; init; }

    /// <summary>The number of keys that were read. Only the member that answered a read counts it.</summary>
    [JsonIgnore]
    public long Reads => Gets - ForwardedGets;

    /// <summary>The part of <see cref="Reads"/> that was served from the store, a near cache or an L1 cache.</summary>
    public long Hits { get; init; }

    /// <summary>The number of entries that were stored, including loaded, replicated and migrated entries.</summary>
    public long Writes { get; init; }

    /// <inheritdoc cref="GroupStatistics.LoadsDeduplicated"/>
    public long Loads { get; init; }

    /// <inheritdoc cref="GroupStatistics.LocalLoadErrors"/>
    public long LoadErrors { get; init; }

    /// <inheritdoc cref="GroupStatistics.Loader"/>
    public LoaderStatistics Loader { get; init; }

    /// <inheritdoc cref="GroupStatistics.StaleAnswers"/>
    public long StaleAnswers { get; init; }

    /// <inheritdoc cref="GroupStatistics.Failures"/>
    public long Failures { get; init; }

    /// <inheritdoc cref="GroupStatistics.Evictions"/>
    public long Evictions { get; init; }

    /// <summary>The number of stored entries, including replicas and excluding near-cache entries.</summary>
    public long Entries { get; init; }

    /// <summary>The memory used by stored entries and near-cache entries, in bytes.</summary>
    public long UsedBytes { get; init; }

    /// <inheritdoc cref="GroupStatistics.BudgetBytes"/>
    public long BudgetBytes { get; init; }

    public static GroupTotals From(in GroupStatistics statistics) => new()
    {
        Gets = statistics.Gets,
        ForwardedGets = statistics.PeerLoads,
        Hits = statistics.Hits + statistics.NearCache.Hits,
        Writes = statistics.Store.Writes,
        Loads = statistics.LoadsDeduplicated,
        LoadErrors = statistics.LocalLoadErrors,
        Loader = statistics.Loader,
        StaleAnswers = statistics.StaleAnswers,
        Failures = statistics.Failures,
        Evictions = statistics.Evictions,
        Entries = statistics.Entries,
        UsedBytes = statistics.UsedBytes + statistics.NearCache.Bytes,
        BudgetBytes = statistics.BudgetBytes,
    };

    public static GroupTotals Sum(IEnumerable<GroupTotals> parts) => parts.Aggregate(default(GroupTotals), Add);

    /// <summary>Adds the memory, the evictions and the loads of the slices of the group's files.</summary>
    public GroupTotals WithSlices(in GroupStatistics slices) => this with
    {
        UsedBytes = UsedBytes + From(slices).UsedBytes,
        Evictions = Evictions + slices.Evictions,
        Loads = Loads + slices.LoadsDeduplicated,
        LoadErrors = LoadErrors + slices.LocalLoadErrors,
    };

    private static GroupTotals Add(GroupTotals left, GroupTotals right) => new()
    {
        Gets = left.Gets + right.Gets,
        ForwardedGets = left.ForwardedGets + right.ForwardedGets,
        Hits = left.Hits + right.Hits,
        Writes = left.Writes + right.Writes,
        Loads = left.Loads + right.Loads,
        LoadErrors = left.LoadErrors + right.LoadErrors,
        Loader = left.Loader.Add(right.Loader),
        StaleAnswers = left.StaleAnswers + right.StaleAnswers,
        Failures = left.Failures + right.Failures,
        Evictions = left.Evictions + right.Evictions,
        Entries = left.Entries + right.Entries,
        UsedBytes = left.UsedBytes + right.UsedBytes,
        BudgetBytes = left.BudgetBytes + right.BudgetBytes,
    };
}
