namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the load leases of clients and for removals by prefix.</summary>
internal static class LeaseRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Duration of a lease that a client requests",
            Bound = "100 ms to {LoadLease.MaxFixedDuration:ms}",
            WhenFull = "The request is rejected",
            Test = "GetOrLeaseTests.Duration_OutOfRange_Throws",
        },
        new()
        {
            Resource = "Callers on one node that wait for another caller's lease",
            Bound = "{MemoryPlan.MaxLeaseWaiters}, or less in a small container, and at most half of a server's client "
                + "connections and gRPC calls; a caller counts once more for each "
                + "{LeaseWaiterLimiter.KeyBytesPerPermit:bytes} of its key",
            Time = "{LoadLeaseClient.WaitTimeout}, plus up to one request timeout",
            WhenFull = "Further callers that would have to wait fail as busy",
            Test = "GetOrLeaseTests.Waiters_BeyondTheLimit_FailAsBusyWhileOtherKeysAreLeased",
        },
        new()
        {
            Resource = "Length of a removed key prefix",
            Bound = "{CacheGroup.MaxPrefixLength} bytes",
            WhenFull = "The request is rejected",
            Test = "RemoveByPrefixTests.Prefix_EmptyOrTooLong_Throws",
        },
        new()
        {
            Resource = "Invalidation watermarks of removed tags and key prefixes, on every member and in every group",
            Bound = "1/{LocalGroup.WatermarkMemoryDivisor} of the group's memory plus up to "
                + "{MemoryPlan.MaxWatermarkBytes:bytes}, at most {InvalidationWatermarks.MaxBytesLimit:bytes}. A tag "
                + "takes {InvalidationWatermarks.BytesPerTag} bytes, and a prefix {PrefixTrie.BytesPerWatermark} bytes "
                + "plus twice its length",
            Time = "Ten minutes, or until the space is needed; longer while a member is unreachable",
            WhenFull = "Removals wait, and fail as busy at their deadline. While a member is unreachable, old "
                + "watermarks are merged instead, which also invalidates other old entries",
            Test = "PreciseInvalidationTests.Removals_FasterThanMembersCanForgetThem_AreSlowedAndLoseNoEntry",
        },
        new()
        {
            Resource = "Hashes of removed tags whose watermarks were forgotten, at four bytes each",
            Bound = "1/{InvalidationWatermarks.ForgottenTagsDivisor} of the memory for watermarks",
            Time = "Until the space is needed",
            WhenFull = "A tagged result is not stored if its load began before the oldest of these removals",
            Test = "InvalidationWatermarksTests.ForgottenTags_BeyondTheLimit_CoverAllOlderLoads",
        },
        new()
        {
            Resource = "Clears and removals by tag or prefix that one node runs, in every group",
            Bound = "{GroupInvalidator.MaxBroadcasts}",
            Time = "A further call waits for up to 10 s",
            WhenFull = "The call fails as busy",
            Test = "PreciseInvalidationTests.Removals_ManyAtOnce_LoseNoEntry",
        },
        new()
        {
            Resource = "Removals by tag or prefix that are announced but not complete, in every group",
            Bound = "{RemovalFilter.MaxAnnounced}",
            Time = "30 s",
            WhenFull = "A further removal invalidates all near-cache entries and L1 objects of the member",
            Test = "PreciseInvalidationTests.Announcements_BeyondTheLimit_AreRefusedUntilTheyExpire",
        },
    ];
}
