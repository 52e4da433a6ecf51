namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> that most users need, with which the limits page starts.</summary>
internal static class CommonRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Key",
            Bound = "{CacheKey.MaxLength} bytes; in HybridCache, `MaxKeyLength` "
                + "({PinyonHybridCacheOptions.MaxKeyLength} characters)",
            WhenFull = "The request is rejected. HybridCache returns the value without caching it",
            Test = "CacheGroupTests.An_empty_or_overlong_key_throws_ArgumentException",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Value",
            Bound = "{StoreOptions.MaxValueBytesLimit:bytes}, and at most about 80% of one node's `--memory`, less if "
                + "other groups use their shares. On a server, also `--max-body`",
            WhenFull = "The write fails as too large",
            Test = "CacheGroupTests.Setting_a_value_larger_than_the_store_fails_with_TooLarge",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Value in HybridCache",
            Bound = "`MaxPayloadBytes` ({PinyonHybridCacheOptions.MaxPayloadBytes:bytes}), before compression",
            WhenFull = "The value is returned to the caller but is not cached",
            Test = "PayloadSerializerTests.An_uncacheable_value_reaches_all_callers_and_removes_the_old_value",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Tags of an entry",
            Bound = "{TagList.MaxTags}, of {TagList.MaxTagBytes} bytes each",
            WhenFull = "The write is rejected",
            Test = "KeyCommandTests.Deleting_by_tag_or_prefix_invalidates_keys_on_every_node",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Tags of a HybridCache entry",
            Bound = "{TagList.MaxCombinedTags}, of any length",
            WhenFull = "The entry is cached, but removing any tag invalidates it",
            Test = "L1CacheTests.Removal_by_tag_invalidates_only_objects_with_that_tag",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "REST or gRPC batch",
            Bound = "{ApiArguments.MaxBatchKeys} keys and {ApiArguments.MaxBatchBytes:bytes}",
            WhenFull = "The request fails as too large",
            Test = "RestBatchTests.A_batch_over_its_limits_gets_status_413",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Redis hash, set, sorted set or list",
            Bound = "The limit of a value or a quarter of `--memory`, whichever is larger, up to "
                + "{StoreOptions.MaxOversizedValueBytesLimit:bytes}",
            WhenFull = "The command gets an error, and the collection is unchanged",
            Test = "LargeCollectionTests.A_patch_that_grows_a_collection_beyond_a_quarter_of_memory_is_refused",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Transaction",
            Bound = "{PeerProcedure.MaxKeys} keys, or fewer in a small container",
            WhenFull = "The transaction is rejected as too large, and changes nothing",
            Test = "ProcedureViewTests.A_transaction_with_too_many_keys_is_refused",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Client connections of a server",
            Bound = "{--max-connections}, or fewer if the memory limit or the open file limit is too low",
            Time = "An HTTP connection may be idle for {ServerHost.IdleTimeout}, and has {ServerHost.HeadersTimeout} "
                + "to send its headers",
            WhenFull = "A new HTTP connection replaces the one that has been idle longest. A new Redis client is "
                + "refused",
            Shown = ["clients.connections", "clients.connectionsEvicted", "clients.connectionsRejected"],
            Test = "SlowClientsTests.Ten_thousand_slow_clients_use_bounded_resources_and_affect_no_others",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Members",
            Bound = "Pinyon is designed for up to 200. Gossip tracks at most {MemberTable.MaxMembers}",
            Time = "A departed member counts for {GossipParameters.DeadMemberRetention:ms}",
            WhenFull = "Gossip ignores new members",
            Test = "GossipLimitsTests.The_member_table_stops_growing_at_the_member_limit",
        },
    ];
}
