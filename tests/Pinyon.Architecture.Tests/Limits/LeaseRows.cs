namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the load leases of clients and for removals by prefix.</summary>
internal static class LeaseRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Duration of a load lease that a client requests",
            Bound = "100 ms to {LoadLease.MaxFixedDuration:ms}",
            WhenFull = "The request is rejected",
            Test = "GetOrLeaseTests.A_lease_duration_that_is_out_of_range_throws",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Callers that wait for another caller's load lease",
            Bound = "{MemoryPlan.MaxLeaseWaiters}, or fewer in a small container or with keys above "
                + "{LeaseWaiterLimiter.KeyBytesPerPermit:bytes}, and at most half of a server's connections and gRPC "
                + "calls",
            Time = "Each waits for up to about {LoadLeaseRequester.WaitTimeout}",
            WhenFull = "Further callers that would have to wait fail as busy",
            Test = "GetOrLeaseTests.Waiters_beyond_the_limit_fail_as_busy_while_other_keys_can_be_leased",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "The prefix in a removal by prefix",
            Bound = "{CacheGroup.MaxPrefixLength} bytes",
            WhenFull = "The request is rejected",
            Test = "RemoveByPrefixTests.An_empty_or_overlong_prefix_is_rejected",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "A group's records of removed tags and prefixes",
            Bound = "1/{LocalGroup.WatermarkMemoryDivisor} of the group's memory plus up to "
                + "{MemoryPlan.MaxWatermarkBytes:bytes}, at most {InvalidationWatermarks.MaxBytesLimit:bytes}. A tag "
                + "takes {InvalidationWatermarks.BytesPerTag} bytes, and a prefix {PrefixTrie.BytesPerWatermark} bytes "
                + "plus twice its length",
            Time = "Records are kept for up to ten minutes, or longer while a member is unreachable",
            WhenFull = "Removals wait, and then fail as busy. While a member is unreachable, unrelated old entries are "
                + "invalidated instead",
            Test = "PreciseInvalidationTests.A_flood_of_removals_loses_no_unrelated_entry",
        },
        new()
        {
            Resource = "Hashes of removed tags whose watermarks were forgotten, at four bytes each",
            Bound = "1/{InvalidationWatermarks.ForgottenTagsDivisor} of the memory for watermarks",
            Time = "Until the space is needed",
            WhenFull = "A tagged result is not stored if its load began before the oldest of these removals",
            Test = "InvalidationWatermarksTests.Forgotten_tags_beyond_the_memory_limit_cover_older_loads_with_any_tag",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "Concurrent clears and removals by tag or prefix",
            Bound = "{GroupInvalidator.MaxBroadcasts} for each group",
            WhenFull = "A further call waits for up to 10 s, and then fails as busy",
            Test = "PreciseInvalidationTests.Many_concurrent_tag_removals_lose_no_unrelated_entry",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "Unfinished removals by tag or prefix from all nodes",
            Bound = "{RemovalFilter.MaxAnnounced} for each group",
            Time = "Each counts for up to 30 s",
            WhenFull = "The node invalidates all its near-cache entries and L1 objects",
            Test = "PreciseInvalidationTests."
                + "Removal_announcements_beyond_the_limit_are_refused_until_older_ones_expire",
        },
    ];
}
