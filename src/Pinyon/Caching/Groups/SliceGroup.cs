namespace Pinyon.Groups;

/// <summary>Defines the group that stores the slices of another group's files.</summary>
/// <remarks>
/// No member declares it. A node creates it at its first use, in the other group's share of the memory. Its separate
/// store keeps a long download from evicting the small values, and its keys out of scans and dumps.
/// </remarks>
internal static class SliceGroup
{
    /// <summary>The claim of the slices on a full group's memory, relative to that of its other entries.</summary>
    public const double MemoryWeight = 0.5;

    /// <summary>Slices get a quarter of the permits for loads, so that other keys do not wait behind them.</summary>
    private const int LoadsDivisor = 4;

    public static string GetName(string parent) => parent + GroupOptions.SliceGroupSuffix;

    /// <summary>Returns the name of the group whose slices a group stores, or null for an ordinary group.</summary>
    public static string? FindParentName(string name) =>
        name.EndsWith(GroupOptions.SliceGroupSuffix, StringComparison.Ordinal)
            ? name[..^GroupOptions.SliceGroupSuffix.Length]
            : null;

    public static GroupOptions CreateOptions(GroupOptions parent) => new()
    {
        Name = GetName(parent.Name),
        Loader = parent.SliceLoader,
        LoadScheduler = parent.LoadScheduler,
        HasLoaderElsewhere = true,
        ReportsProgress = parent.ReportsProgress,
        ExplicitLoadTimeout = parent.ExplicitLoadTimeout,
        MaxConcurrentLoads = Math.Max(parent.MaxConcurrentLoads / LoadsDivisor, 1),
        ReplicaCount = 0,
        EnableNearCache = parent.EnableNearCache,
        ExplicitMinReads = parent.ExplicitMinReads,
        NearCacheRepeatedReads = parent.NearCacheRepeatedReads,

        // A slice's name determines its bytes, so it never becomes stale.
        TimeToLive = Timeout.InfiniteTimeSpan,

        // The slices of replaced files stay until they are evicted, so past frequency must not protect them.
        Eviction = EvictionPolicyKind.Lru,
    };
}
