namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for HybridCache.</summary>
internal static class HybridRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.DotNet,
            Resource = "Objects in the L1 cache",
            Bound = "`MaxLocalEntries` ({PinyonHybridCacheOptions.MaxLocalEntries}) and `MaxLocalBytes` (64 MB, or "
                + "less in a small container)",
            Time = "Expired objects are freed within {ClusterHybridCache.SweepInterval}",
            WhenFull = "Objects that are not being read are evicted",
            Test = "L1CacheTests.A_full_L1_evicts_objects_but_keeps_a_frequently_read_one",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Memory for load leases",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes} for each group, or less in a small container",
            WhenFull = "Factories for further keys run without a lease, and their results are not cached. Clients "
                + "that request a lease get 503",
            Test = "LoadLeaseTests.Factories_run_uncached_when_leases_exceed_their_memory_limit",
        },
        new()
        {
            Topic = LimitTopic.DotNet,
            Resource = "Concurrent factory calls for one key",
            Bound = "One in the cluster, or {LoadLease.MaxTokens} if the first exceeds `LoadTimeout`",
            Time = "Each may take `MaxFactoryTime` ({PinyonHybridCacheOptions.MaxFactoryTime})",
            WhenFull = "Other callers wait",
            Test = "LoadLeaseTests.A_slow_factory_runs_only_twice_and_the_first_result_is_stored",
        },
    ];
}
