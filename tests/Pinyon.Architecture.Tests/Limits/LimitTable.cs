namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Every limited resource, by component. <see cref="LimitPage"/> turns the rows into pages.</summary>
internal static class LimitTable
{
    private const string QueueBound =
        "65,536 keys, with a total key size of {MemoryPlan.MaxQueueBytes:bytes}; less in a small container";

    public static readonly (string Section, Limit[] Limits)[] All =
    [
        ("Common limits", CommonRows.All),
        ("HTTP clients", ClientRows.Clients),
        ("gRPC clients", GrpcRows.All),
        ("Connections of Redis clients", RespConnectionRows.All),
        ("Pipelines of Redis clients", PipelineRows.All),
        ("Commands of Redis clients", RespCommandRows.All),
        ("Subscriptions and tracking of Redis clients", PubSubRows.All),
        ("Monitoring and cluster mode for Redis clients", RespServerRows.All),
        ("The peer port", PeerPort),
        ("Requests between members", PeerRequests),
        ("Groups of other members", GroupRows.All),
        ("Member reports", ReportRows.All),
        ("Gossip and DNS membership", Gossip),
        ("Large messages and values", LargeMessages),
        ("HybridCache", HybridRows.All),
        ("Loads", ClientRows.Loads),
        ("Leases and prefix removals", LeaseRows.All),
        ("Transactions", TransactionRows.All),
        ("The distributed cache and FusionCache", StoreRows.All),
        ("Entries, replication and migration", StoredData),
    ];

    private static Limit[] PeerPort =>
    [
        new()
        {
            Resource = "Pending connections, which have not completed their handshake",
            Bound = "{PeeringOptions.MaxConnections}, or 1/{FileDescriptorBudget.PeerDivisor} of the open file limit "
                + "if that is lower",
            Time = "{PeerListener.HandshakeTimeout}",
            WhenFull = "The oldest pending connection is closed",
            Shown = ["node.peerPort.pendingConnections", "node.peerPort.closed"],
            Test = "PeerListenerTests.A_connection_beyond_the_limit_closes_the_oldest_connection",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Peer connections, from members and .NET clients",
            Bound = "{PeeringOptions.MaxConnections}, or 1/{FileDescriptorBudget.PeerDivisor} of the open file limit "
                + "if that is lower; 1/8 of that for unauthenticated connections from unknown addresses",
            Time = "The handshake may take {InboundConnection.HandshakeTimeout}",
            WhenFull = "The oldest connection is closed; connections from members are closed last",
            Shown = ["node.peerPort.peerConnections", "node.peerPort.closed"],
            Test = "PeerListenerTests.A_connection_beyond_the_limit_closes_the_oldest_connection",
        },
        new()
        {
            Resource = "Log lines about nodes of other clusters",
            Bound = "{ForeignNodeLog.MaxLoggedNodes}",
            Time = "{ForeignNodeLog.LogInterval}",
            WhenFull = "Further nodes are only counted",
            Shown = ["node.peerPort.foreignContacts"],
            Test = "ClusterVerifierTests.Only_a_limited_number_of_foreign_cluster_names_is_logged",
        },
    ];

    private static Limit[] Gossip =>
    [
        new()
        {
            Resource = "Size of a gossip message",
            Bound = "{GossipCodec.MaxLength:bytes}",
            WhenFull = "The message is dropped",
            Shown = ["node.gossip.dropped"],
            Test = "GossipCodecTests.Read_never_throws_on_corrupt_bytes",
        },
        new()
        {
            Resource = "Nodes that introduce themselves although DNS does not list them",
            Bound = "{DnsMemberTable.MaxUnlistedAddresses}",
            WhenFull = "Further nodes become members when there is room, or when DNS lists them",
            Test = "DnsMembershipTests.Addresses_from_a_flood_of_introductions_are_capped_and_then_forgotten",
        },
        new()
        {
            Resource = "IDs of merged clusters that a gossip node still recognizes",
            Bound = "{ClusterIdentity.MaxFormerIds}",
            WhenFull = "The oldest ID is forgotten",
            Test = "GossipLimitsTests.Repeated_cluster_merges_evict_the_oldest_cluster_ID",
        },
        new()
        {
            Resource = "Processes that a gossip node remembers as having answered at a seed address",
            Bound = "{SeedList.MaxAnswers}",
            WhenFull = "The oldest process is forgotten",
            Test = "GossipLimitsTests.The_seed_list_forgets_the_oldest_of_many_answering_processes",
        },
        new()
        {
            Resource = "Outdated rumors in the gossip send queue",
            Bound = "{MemberTable.MaxMembers}",
            WhenFull = "The outdated rumors are dropped",
            Test = "GossipLimitsTests.The_rumor_queue_stays_bounded_when_rumors_arrive_faster_than_they_are_sent",
        },
        new()
        {
            Resource = "Virtual nodes on the hash ring, at 8 bytes each",
            Bound = "{SlotTable.MaxVirtualNodes}",
            WhenFull = "Each member gets fewer virtual nodes",
            Test = "SlotTableTests.A_table_of_many_heavily_weighted_members_uses_bounded_memory",
        },
        new()
        {
            Resource = "Metadata of one member",
            Bound = "{Member.MaxNameLength} characters each for its name and zone",
            WhenFull = "The gossip message is dropped",
            Shown = ["node.gossip.dropped"],
            Test = "GossipLimitsTests.A_rumor_with_oversized_text_is_rejected_as_malformed",
        },
        new()
        {
            Resource = "Pending indirect pings that this node sends for other members",
            Bound = "{FailureDetector.MaxRelays}",
            Time = "{FailureDetector.NackTimeout:ms}",
            WhenFull = "Further indirect pings are not sent",
            Test = "GossipLimitsTests.Indirect_ping_requests_beyond_the_pending_limit_are_dropped",
        },
        new()
        {
            Resource = "Temporary connections for gossip messages, to addresses that other nodes can choose",
            Bound = "{GossipTransport.MaxConcurrentSends}, of which {GossipTransport.MaxSendsToUnknownMembers} may go to "
                + "unknown members",
            Time = "{GossipTransport.SendTimeout}",
            WhenFull = "Further messages that need a temporary connection are not sent",
            Test = "GossipTransportTests.At_the_concurrency_limit_gossip_to_unknown_members_is_skipped_first",
        },
    ];

    private static Limit[] PeerRequests =>
    [
        new()
        {
            Resource = "Size of a frame on a peer connection",
            Bound = "{FrameHeader.MaxFrameSize:bytes}",
            WhenFull = "The connection is closed",
            Shown = ["node.peerPort.closed"],
            Test = "FrameReaderTests.An_oversized_frame_is_rejected_from_its_header_alone",
        },
        new()
        {
            Resource = "Requests from one peer connection that are waiting at the owner",
            Bound = "{PeerRequestLimiter.MaxLoads} loads, {PeerRequestLimiter.MaxUrgent} urgent requests such as "
                + "invalidations, and {PeerRequestLimiter.MaxOthers} other requests; each kind also has a size limit "
                + "that follows from the memory limit",
            Time = "The request's deadline",
            WhenFull = "Further requests of the same kind fail as busy",
            Shown = ["node.peerPort.rejected"],
            Test = "PeerRequestLimiterTests.At_the_load_limit_new_loads_are_rejected_but_invalidations_are_served",
        },
        new()
        {
            Resource = "Unread replies on one peer connection",
            Bound = "{Responder.MaxUnreadBytes:bytes}, plus the replies of requests that have already started",
            Time = "{FrameWriter.WriteTimeout} for each {FrameWriter.MaxWriteBytes:bytes}",
            WhenFull = "Further requests for values wait; the connection is closed if a write times out",
            Shown = ["node.peerPort.bufferedBytes", "node.peerPort.closed"],
            Test = "PeerRequestLimiterTests.A_slow_reader_gets_every_reply_and_delays_no_other_client",
        },
        new()
        {
            Resource = "Partial frames and unread replies on all peer connections",
            Bound = "{MemoryPlan.MaxPeerBufferBytes:bytes}, or less in a small container",
            WhenFull = "The connection that holds the most memory is closed",
            Shown = ["node.peerPort.bufferedBytes", "node.peerPort.closed"],
            Test = "PeerRequestLimiterTests.Clients_that_hoard_partial_frames_are_closed_while_others_are_served",
        },
        new()
        {
            Resource = "Requests to one member that are waiting for a reply",
            Bound = "{PendingRequests.MaxCount}",
            Time = "{--request-timeout}",
            WhenFull = "Further requests to that member fail as busy",
            Shown = ["node.peerErrors"],
            Test = "PendingRequestsTests.New_requests_are_refused_while_all_request_IDs_are_in_use",
        },
        new()
        {
            Resource = "Requests queued for a member or client that is not reading them",
            Bound = "{Requester.MaxQueuedBytes:bytes}",
            Time = "{--request-timeout}",
            WhenFull = "Further requests to that member fail as busy",
            Shown = ["node.peerErrors"],
            Test = "ClientConnectionFaultTests.Requests_to_an_owner_that_never_reads_fail_as_busy_instead_of_piling_up",
        },
    ];

    private static Limit[] LargeMessages =>
    [
        new()
        {
            Resource = "Size of a message between members",
            Bound = "{TransferLimits.MaxBufferedMessageBytes:bytes}, or {PeeringOptions.MaxMessageBytes:bytes} with a "
                + "streamed collection",
            Time = "{IncomingTransfer.ProgressTimeout} for each {IncomingTransfer.MinProgressBytes:bytes}",
            WhenFull = "The request fails as too large",
            Shown = ["node.peerErrors"],
            Test = "PeerTransportTests.Oversized_requests_fail_as_TooLarge_and_oversized_replies_as_InvalidMessage",
        },
        new()
        {
            Resource = "Received bytes of the messages on one peer connection that wait for the message budget",
            Bound = "256 KB to 2 MB, depending on the working memory; "
                + "{SendFlowControl.MaxEarlyBytes:bytes} for each message",
            WhenFull = "The sender waits for credit",
            Shown = ["node.peerPort.bufferedBytes"],
            Test = "TransferFaultTests.An_upload_waiting_for_budget_delays_no_replication_and_ends_on_disconnect",
        },
        new()
        {
            Resource = "Unread bytes of one streamed value from another member",
            Bound = "{IncomingTransfer.MinWindowBytes:bytes} to {IncomingTransfer.MaxWindowBytes:bytes} of the "
                + "message budget",
            Time = "15 s for the whole value, plus 1 s for each MB",
            WhenFull = "The sender waits for credit",
            Test = "TransferTests.An_unread_stream_holds_one_flow_control_window_and_delays_no_others",
        },
        new()
        {
            Resource = "Memory for messages larger than {MemoryBudget.MaxUncountedBytes:bytes} (the message budget)",
            Bound = "Up to a quarter of {--max-in-flight} each for ordinary requests, urgent requests, replies sent "
                + "and replies received, taken from the request memory",
            Time = "The request's deadline, or {MemoryBudget.StallTimeout} without progress while other messages are "
                + "waiting",
            WhenFull = "Further messages wait in a queue and fail with 503 at their deadline",
            Shown =
            [
                "node.messages.requestsReceived.bytes", "node.messages.repliesSent.waiting", "node.messages.rejected",
            ],
            Test = "MessageBudgetsTests.Concurrent_large_writes_and_reads_succeed_within_the_budgets",
        },
        new()
        {
            Resource = "Memory for reassembling large values from other members for callers of `GetAsync`",
            Bound = "A quarter of {--max-in-flight}; a value no longer counts once it has been returned to the caller",
            Time = "{--request-timeout}",
            WhenFull = "Further reads wait in a queue and fail as busy at their deadline",
            Shown = ["groups.*.peerErrors"],
            Test = "LargeValueTests.A_large_remote_value_counts_against_the_budget_until_it_is_returned",
        },
        new()
        {
            Resource = "Large values that are pinned in the store while they are being read",
            Bound = "1/{SharedShardState.QuotaDivisor} of the group's memory",
            Time = "Until the read completes or times out",
            WhenFull = "A read waits up to {LargeValueReader.GracePeriod}, and older reads lose their pins. If a value "
                + "is replaced during a read without a pin, the reader's connection is closed",
            Test = "LargeValueTests.At_the_pin_limit_OpenRead_does_not_wait_for_a_slow_reader",
        },
        new()
        {
            Resource = "Large values that are being received",
            Bound = "1/{SharedShardState.QuotaDivisor} of the group's memory",
            Time = "{IncomingTransfer.ProgressTimeout} for each {IncomingTransfer.MinProgressBytes:bytes}; while "
                + "other writes are waiting, {LargeValueWriter.RateGracePeriod} plus 1 s for each "
                + "{LargeValueWriter.MinBytesPerSecond:bytes} received",
            WhenFull = "Further writes wait in a queue and fail with 503 at their deadline",
            Test = "LargeValueTests.A_set_preempts_a_stalled_upload_that_holds_the_receive_space",
        },
    ];

    private static Limit[] StoredData =>
    [
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "Cache entries",
            Bound = "`--memory` for all groups together",
            WhenFull = "Other entries are evicted",
            Shown = ["groups.*.store.bytes", "groups.*.store.evicted"],
            Test = "BudgetKit.Writes_to_a_full_store_evict_entries_to_stay_within_the_budget",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "Near-cache entries",
            Bound = "1/{NearCacheCoordinator.CacheMemoryDivisor} of the group's memory, plus unused memory",
            Time = "Each is kept for up to {ExpirationPolicy.MaxNearCacheLifetime:ms}",
            WhenFull = "Other near-cache entries are evicted",
            Shown = ["groups.*.nearCache.bytes", "groups.*.nearCache.evicted"],
            Test = "NearCacheTests.The_near_cache_evicts_entries_to_stay_within_its_memory_limit",
        },
        new()
        {
            Resource = "The table that tracks which members have this node's entries in their near caches",
            Bound = "1/{NearCacheCoordinator.TableMemoryDivisor} of the group's memory",
            Time = "{ExpirationPolicy.MaxNearCacheLifetime:ms}",
            WhenFull = "Other members may not add this node's entries to their near caches",
            Shown = ["groups.*.nearCache.granted"],
            Test = "TrackingTableTests.A_full_table_rejects_new_keys_until_records_expire",
        },
        new()
        {
            Resource = "Reads that are waiting to be reported to replicas or, from the near cache, to owners",
            Bound = "For each group and each near cache: {ReadLog.MaxHits} hits, {ReadLog.MaxIdleRestarts} restarts of "
                + "a time to idle, and a filter of {ReadLog.FilterBytes:bytes} for each shard",
            WhenFull = "Further reads are not reported",
            Test = "EntryUsageTests.The_read_log_stays_bounded_under_a_flood_of_reads",
        },
        new()
        {
            Resource = "L1 cache hits that are waiting to be reported to owners",
            Bound = "{L1HitQueue.MaxQueuedBytes:bytes} for each group",
            WhenFull = "Further hits are not reported",
            Test = "L1HitQueueTests.The_queue_drops_keys_beyond_its_size_limit",
        },
        new()
        {
            Resource = "Reported reads that a member has not acknowledged",
            Bound = "{ReadReportSender.MaxPendingBytes:bytes} for each group and each near cache, and "
                + "{PeerRequest.MaxReportedReads} keys in one request",
            Time = "{ReadReportSender.ReplyTimeout} for each request",
            WhenFull = "Reporting pauses",
            Test = "ReadReportTests.The_report_backlog_for_an_unresponsive_replica_is_bounded",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Writes queued for a slow or unreachable member",
            Bound = QueueBound,
            Time = "They are kept for up to {ExpirationPolicy.TombstoneLifetime:ms} after the member is removed",
            WhenFull = "The keys are dropped, and the member receives a full resync",
            Shown = ["groups.*.replicas.skipped"],
            Test = "ReplicationStreamTests.A_queue_overflow_drops_all_keys_and_is_reported",
        },
        new()
        {
            Resource = "Recent patches of large values, which replicas receive instead of the values",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes} for all groups, or less in a small container; "
                + "{PeerPatchChain.MaxBytes:bytes} in one message for one key",
            WhenFull = "The oldest patches are dropped, and a member that lacks them receives the whole value",
            Test = "PatchReplicationTests.A_replica_gets_missed_patches_or_the_whole_value_if_they_were_dropped",
        },
        new()
        {
            Resource = "Entries of a slot migration or resync that the receiver has not acknowledged",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes} in total, or less in a small container, plus "
                + "{SendWindow.MinWindowBytes:bytes} or one entry for each group and receiver",
            Time = "{ReplicationSender.BackgroundTimeout} for each call",
            WhenFull = "The migration pauses",
            Shown = ["node.migration.bytes"],
            Test = "LeaveDurationTests.A_leaving_node_with_little_memory_shares_one_send_window_among_all_targets",
        },
        new()
        {
            Resource = "Records of member outages, which prevent data resurrection",
            Bound = "{OutageHistory.MaxOutages}",
            Time = "Until {ExpirationPolicy.TombstoneLifetime:ms} after the member returns",
            WhenFull = "The oldest outage is forgotten, so that member retains its old entries if it returns",
            Test = "LongOutageTests.The_outage_history_remembers_a_limited_number_of_members",
        },
        new()
        {
            Resource = "Slot status messages to one member",
            Bound = "One request in flight, with at most ten slot bitmaps of 2 KB",
            Time = "{PeerSession.ReplyTimeout} for each request",
            WhenFull = "Only the latest status is sent next",
            Test = "MigrationFaultTests.Only_one_slot_status_request_to_a_slow_member_is_in_flight",
        },
        new()
        {
            Resource = "Processes outside the member list whose slot status this node tracks",
            Bound = "{SlotCoordinator.MaxUnlistedPeers}",
            Time = "Until the process is unreachable, and no writes are queued for it",
            WhenFull = "The status of a further process is refused as busy",
            Test = "UnlistedPeerTests.Slot_statuses_from_nonmembers_beyond_the_limit_are_refused",
        },
        new()
        {
            Resource = "Members that one slot status introduces to its receiver",
            Bound = "{SlotStatusMessage.MaxIntroductions}",
            Time = "Until the introduced member is unreachable",
            WhenFull = "The sender omits the members that it has known longest; the receiver rejects a longer list",
            Test = "DetailCodecsTests.A_slot_status_may_introduce_members_only_up_to_the_limit",
        },
        new()
        {
            Resource = "Connections to members that have left but still serve slots",
            Bound = "One set of connections for each such member",
            Time = "Until the member has migrated its slots or becomes unreachable",
            WhenFull = "Connections from an earlier membership of the same node are closed after `--request-timeout`",
            Test = "ViewPublisherTests.A_slot_owner_that_repeatedly_joins_and_leaves_keeps_only_one_link",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "One page of a key scan",
            Bound = "{LocalKeyScanner.MaxListedPerPage} keys, {LocalKeyScanner.MaxPageKeyBytes:bytes}",
            WhenFull = "The remaining keys are returned in the next page",
            Test = "ScanTests.A_page_of_long_keys_ends_at_the_byte_limit",
        },
        new()
        {
            Resource = "Slot sets that a node caches for scan cursors, of up to 4 KB each",
            Bound = "{ScanPassCache.Capacity}",
            WhenFull = "The oldest is dropped, and its cursor is resolved by asking the members",
            Test = "ScanTests.A_full_scan_pass_cache_evicts_the_oldest_pass",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "One page of an entry scan",
            Bound = "{LocalKeyScanner.MaxListedPerPage} entries, {EntryScanPage.MaxBytes:bytes}",
            WhenFull = "The remaining entries are returned in the next page",
            Test = "EntryScanTests.A_scan_splits_large_results_into_pages_at_the_byte_limit",
        },
        new()
        {
            Topic = LimitTopic.Entries,
            Resource = "The content type of an entry",
            Bound = "{ContentTypes.MaxLength} characters",
            WhenFull = "The write is refused; an HTTP origin's value is stored without its content type",
            Test = "ContentTypeTests.Set_accepts_only_printable_ASCII_as_a_content_type",
        },
    ];
}
