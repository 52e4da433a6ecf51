namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for publish/subscribe and client tracking.</summary>
internal static class PubSubRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "A published message",
            Bound = "{PubSubService.MaxPayloadBytes:bytes}, and {PubSubService.MaxChannelLength:bytes} for its channel",
            Time = "The request timeout",
            WhenFull = "The command fails",
            Test = "PubSubTests.Publish_OfLargeMessages_WorksUpToTheLimit",
        },
        new()
        {
            Resource = "Subscriptions of all clients of a node",
            Bound = "Half as much memory as the buffers of Redis clients, at {Subscriber.BytesPerSubscription} "
                + "bytes plus the name each; {SubscriptionTable.MaxPatternBytes:bytes} of distinct patterns",
            WhenFull = "The subscription gets an error",
            Test = "PubSubTests.Subscribe_BeyondALimit_FailsUntilAClientLeaves",
        },
        new()
        {
            Resource = "Channels in one `PUBSUB` command",
            Bound = "{SubscriptionCollector.MaxCountedChannels} to count; from each other member, a list as large as "
                + "a replication stream",
            Time = "The request timeout",
            WhenFull = "The command fails",
            Test = "PubSubTests.PubSub_OfTooManyChannels_Fails",
        },
        new()
        {
            Resource = "Keyspace notifications that wait for one member",
            Bound = "As much memory as a replication stream, at most {MemoryPlan.MaxQueueBytes:bytes}",
            Time = "The request timeout",
            WhenFull = "The member misses further notifications, which are counted",
            Test = "KeyspaceNotificationTests.Events_BeyondAMembersQueue_AreDroppedAndCounted",
        },
        new()
        {
            Resource = "Keys that a node's clients track, and keys that other members watch at a node",
            Bound = "1/32 of the working memory each, at most 64 MB; also `tracking-table-max-keys`",
            WhenFull = "Some keys are invalidated",
            Test = "TrackingTests.Table_ThatIsFull_InvalidatesTheKeysThatItDrops",
        },
        new()
        {
            Resource = "Distinct prefixes that a node's clients track",
            Bound = "{KeyWatcher.MaxPrefixes} of {PeerItem.MaxPrefixLength} bytes",
            WhenFull = "`CLIENT TRACKING` fails",
            Test = "TrackingTests.Prefixes_BeyondTheLimit_AreRefused",
        },
    ];
}
