namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for HybridCache.</summary>
internal static class HybridRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Objects in the L1 cache, on the managed heap (metric `pinyon.hybrid.local.usage`)",
            Bound = "`MaxLocalEntries` and `MaxLocalBytes`",
            Time = "The object's expiration, plus up to {ClusterHybridCache.SweepInterval}",
            WhenFull = "Objects that are not being read are evicted",
            Test = "L1CacheTests.Objects_BeyondTheirNumberOrBytes_AreEvictedButNotTheOneThatIsRead",
        },
        new()
        {
            Resource = "Size of a serialized value, before compression and after decompression",
            Bound = "`MaxPayloadBytes`",
            WhenFull = "The value is returned to the caller but is not cached",
            Test = "PayloadSerializerTests.Value_ThatCannotBeCached_IsReturnedToAllAndReplacesTheOldOne",
        },
        new()
        {
            Resource = "Load leases at an owner",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes} for each group, or less in a small container",
            Time = "10 s after the lease has expired",
            WhenFull = "Factories for further keys run without a lease, and their results are not cached. Clients "
                + "that request a lease get 503",
            Test = "LoadLeaseTests.LoadLeases_BeyondTheirMemoryLimit_AreRefusedAndTheirFactoriesRunUncached",
        },
        new()
        {
            Resource = "Concurrent factory calls for one key",
            Bound = "{LoadLease.MaxTokens} that hold the load lease",
            Time = "`MaxFactoryTime`",
            WhenFull = "Other callers wait",
            Test = "LoadLeaseTests.Factories_ThatAreAllSlow_RunTwiceAndTheFirstResultIsStored",
        },
    ];
}
