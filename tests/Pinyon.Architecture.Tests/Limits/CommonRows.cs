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
            Test = "CacheGroupTests.Key_EmptyOrTooLong_Throws",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Value",
            Bound = "{StoreOptions.MaxValueBytesLimit:bytes}, and at most about 80% of one node's `--memory`, less if "
                + "other groups use their shares. On a server, also `--max-body`",
            WhenFull = "The write fails as too large",
            Test = "CacheGroupTests.Set_OfMoreThanAStoreHolds_IsTooLarge",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Value in HybridCache",
            Bound = "`MaxPayloadBytes` ({PinyonHybridCacheOptions.MaxPayloadBytes:bytes}), before compression",
            WhenFull = "The value is returned to the caller but is not cached",
            Test = "PayloadSerializerTests.Value_ThatCannotBeCached_IsReturnedToAllAndReplacesTheOldOne",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Tags of an entry",
            Bound = "{LoadResultValidator.MaxTags}, of {LoadResultValidator.MaxTagBytes} bytes each",
            WhenFull = "The write is rejected",
            Test = "KeyCommandTests.Tags_OfAnyOwners_InvalidateTheirKeys",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Tags of a HybridCache entry",
            Bound = "{TagList.MaxCombinedTags}, of any length",
            WhenFull = "The entry is cached, but removing any tag invalidates it",
            Test = "L1CacheTests.RemovalByTag_InvalidatesOnlyTheObjectsWithThatTag",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "REST or gRPC batch",
            Bound = "{ApiArguments.MaxBatchKeys} keys and {ApiArguments.MaxBatchBytes:bytes}",
            WhenFull = "The request fails as too large",
            Test = "RestBatchTests.Batch_AboveItsLimits_IsRefused",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Redis hash, set, sorted set or list",
            Bound = "The limit of a value or a quarter of `--memory`, whichever is larger, up to "
                + "{StoreOptions.MaxOversizedValueBytesLimit:bytes}",
            WhenFull = "The command gets an error, and the collection is unchanged",
            Test = "LargeCollectionTests.Patch_BeyondAQuarterOfTheMemory_IsRefusedAndChangesNothing",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Transaction",
            Bound = "{PeerTransaction.MaxKeys} keys, or fewer in a small container",
            WhenFull = "The transaction is rejected as too large, and changes nothing",
            Test = "TransactionViewTests.Keys_BeyondTheLimit_AreRefused",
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
            Test = "SlowClientsTests.TenThousandSlowClients_OnOneNode_AreBoundedAndDoNotAffectOthers",
        },
        new()
        {
            Topic = LimitTopic.Common,
            Resource = "Members",
            Bound = "Pinyon is designed for up to 200. Gossip tracks at most {MemberTable.MaxMembers}",
            Time = "A departed member counts for {GossipParameters.DeadMemberRetention:ms}",
            WhenFull = "Gossip ignores new members",
            Test = "GossipLimitsTests.Receive_MoreThanTheMaxMembers_RetainsTheFirst",
        },
    ];
}
