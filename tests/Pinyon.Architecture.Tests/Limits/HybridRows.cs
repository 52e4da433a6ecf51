namespace Pinyon.Architecture.Tests.Limits;

/// <summary>What the callers of a HybridCache can hold, here and at owners.</summary>
internal static class HybridRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Objects in the first level, on the garbage-collected heap (`pinyon.hybrid.local.usage`)",
            Bound = "`MaximumLocalEntries` and `MaximumLocalBytes`",
            Time = "Their expiration, and up to {ClusterHybridCache.SweepInterval} more",
            WhenFull = "Objects that are not read are evicted",
            Test = "FirstLevelTests.Objects_BeyondTheirNumberOrBytes_AreEvictedButNotTheOneThatIsRead",
        },
        new()
        {
            Resource = "A value",
            Bound = "`MaximumPayloadBytes`",
            WhenFull = "It is returned, and not cached",
            Test = "PayloadTests.Value_ThatCannotBeCached_IsReturnedToAllAndReplacesTheOldOne",
        },
        new()
        {
            Resource = "Rights to load, at an owner",
            Bound = "{LocalGroup.MaxLoadLeaseBytes:bytes} for each group",
            Time = "While their callers extend them, and 12 s more",
            WhenFull = "The factories of other keys run uncached",
            Test = "RightToLoadTests.Rights_BeyondTheirBytes_AreRefusedAndTheirFactoriesRunUncached",
        },
        new()
        {
            Resource = "Factories of one key",
            Bound = "{LoadLease.MaxTokens} with the right to load",
            Time = "`MaximumFactoryTime`",
            WhenFull = "Other callers wait",
            Test = "RightToLoadTests.Factories_ThatAreAllSlow_RunTwiceAndTheFirstIsKept",
        },
        new()
        {
            Resource = "Removed tags, at every member and in any group",
            Bound = "1/{LocalGroup.WatermarkMemoryDivisor} of the group's memory, {InvalidationWatermarks.BytesPerTag} bytes each",
            Time = "Ten minutes, and for as long as a member is down",
            WhenFull = "The oldest quarter is merged, which also removes older entries with other tags",
            Test = "EntryFloorsTests.TagFloors_MoreThanTheTableHolds_HideTooMuchRatherThanTooLittleAndAreCounted",
        },
    ];
}
