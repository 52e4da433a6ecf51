namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the groups that other members declare.</summary>
internal static class GroupRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.DotNet,
            Resource = ".NET clients of one server",
            Bound = "Three quarters of the limit on peer connections",
            Time = "A silent client counts for {ClientNodeRegistry.HeartbeatTimeout}",
            WhenFull = "Further clients are refused, and keep trying",
            Test = "ClientHostingTests.A_client_beyond_the_limit_is_refused_until_another_disconnects",
        },
        new()
        {
            Resource = "Backplane messages that a client remembers, to deliver each of them once",
            Bound = "{ClientNodeRequestHandler.MaxRecentMessages}",
            WhenFull = "The oldest message is forgotten",
            Test = "ClientTests.Each_message_arrives_once_even_beyond_the_deduplication_window",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Groups that only other nodes have configured",
            Bound = "{GroupRegistry.MaxUndeclaredGroups}",
            Time = "Such a group is dropped {GroupRegistry.RetentionTime:ms} after the last of those nodes has gone",
            WhenFull = "Requests for further groups fail with `NoSuchGroup`, and the health check reports it",
            Test = "UndeclaredGroupTests.Undeclared_groups_beyond_the_limit_are_refused_and_reported",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "Entries that may not be evicted",
            Bound = "3/4 of the group's guaranteed share, and 3/4 of the node's budget for all groups together",
            WhenFull = "Writes fail with `OutOfMemory`",
            Test = "EvictionScopeTests.Without_eviction_a_full_store_refuses_growth_until_a_key_is_removed",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Groups that a node configures",
            Bound = "{GroupAnnouncement.MaxGroups}",
            WhenFull = "Further groups work only if every member declares them with the same settings",
            Test = "AnnouncementCodecTests.An_announcement_with_too_many_groups_is_rejected",
        },
        new()
        {
            Resource = "Group announcements of nodes that are not in the member list",
            Bound = "{GroupDirectory.MaxUnlistedSenders}",
            Time = "{GroupDirectory.UnlistedLifetime:ms}",
            WhenFull = "The oldest announcement is dropped",
            Test = "UndeclaredGroupTests.Group_announcements_from_nonmembers_are_capped_and_expire",
        },
    ];
}
