namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for publish/subscribe and client tracking.</summary>
internal static class PubSubRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "A published message",
            Bound = "{IPubSub.MaxPayloadBytes:bytes}, and {IPubSub.MaxChannelLength:bytes} for its channel",
            WhenFull = "The command fails",
            Test = "PubSubTests.PUBLISH_accepts_messages_up_to_the_size_limit_and_no_larger",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Subscriptions of all clients of a node",
            Bound = "Half the size of the buffer memory, at {Subscriber.BytesPerSubscription} bytes plus the name for "
                + "each subscription; {ISubscriptionTable.MaxPatternBytes:bytes} of distinct patterns",
            WhenFull = "The subscription gets an error",
            Test = "PubSubTests.Subscriptions_over_the_limit_fail_until_a_subscriber_disconnects",
        },
        new()
        {
            Resource = "Channels in one `PUBSUB` command",
            Bound = "{ISubscriptionCollector.MaxCountedChannels} to count; from each other member, a list as large as "
                + "a replication stream",
            Time = "The request timeout",
            WhenFull = "The command fails",
            Test = "PubSubTests.PUBSUB_NUMSUB_with_too_many_channels_fails",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Keyspace notifications that wait for one member",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes}, or less in a small container",
            WhenFull = "The member misses further notifications, which are counted",
            Test = "KeyspaceNotificationTests.Events_that_overflow_the_queue_to_a_peer_are_counted_as_undelivered",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Keys under `CLIENT TRACKING`",
            Bound = "`tracking-table-max-keys`, and 1/32 of the working memory, at most 64 MB, both at the client's "
                + "node and at the owner",
            WhenFull = "Clients receive early invalidations",
            Test = "TrackingTests.A_full_tracking_table_sends_invalidations_for_evicted_keys",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Prefixes under `CLIENT TRACKING`",
            Bound = "{IKeyWatcher.MaxPrefixes} of {PeerItem.MaxPrefixLength} bytes",
            WhenFull = "`CLIENT TRACKING` fails",
            Test = "TrackingTests.Too_many_or_overlapping_BCAST_prefixes_are_refused",
        },
    ];
}
