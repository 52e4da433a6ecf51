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
            Resource = "Invalidation watermarks of removed key prefixes, on every member and in every group",
            Bound = "{MemoryPlan.MaxPrefixWatermarkBytes:bytes}, or less in a small container, at "
                + "{PrefixTrie.BytesPerWatermark} bytes plus twice the length for each prefix",
            Time = "Ten minutes, or longer while a member is down",
            WhenFull = "Similar prefixes in the older half are merged, which also invalidates older entries that have "
                + "their common prefix",
            Test = "PrefixWatermarksTests.Prefixes_BeyondTheLimit_AreMergedWithoutAffectingOtherKindsOfKeys",
        },
    ];
}
