namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Every resource that clients, strangers and members can hold, for docs/operations/limits.md.</summary>
internal static class LimitTable
{
    public static readonly (string Section, Limit[] Limits)[] All =
    [
        ("Clients over HTTP", ClientRows.Clients),
        ("The port of members", PeerPort),
        ("Requests between members", Lanes),
        ("Gossip", Gossip),
        ("Large messages and values", LargeMessages),
        ("HybridCache", HybridRows.All),
        ("Loads", ClientRows.Loads),
        ("The distributed cache and FusionCache", StoreRows.All),
        ("What a node keeps for others", Kept),
    ];

    private static Limit[] PeerPort =>
    [
        new()
        {
            Resource = "Connections that have not shown yet what they are",
            Bound = "{PeeringOptions.MaxConnections}, or 1/{FileDescriptorBudget.PeerDivisor} of the open "
                + "files allowed",
            Time = "{PeerListener.HandshakeTimeout}",
            WhenFull = "The oldest is closed; a member shows it at once",
            Shown = ["node.peerPort.pendingConnections", "node.peerPort.closed"],
            Test = "PeerDoorTests.Connections_MoreThanThereArePlaces_EndTheOldest",
        },
        new()
        {
            Resource = "Lanes, each with a thread and a stack of {ConnectionThread.StackBytes:bytes}",
            Bound = "{PeeringOptions.MaxConnections}, or 1/{FileDescriptorBudget.PeerDivisor} of the open "
                + "files allowed; "
                + "1/8 of them for strangers",
            Time = "{ServerConnection.HandshakeTimeout} for the hello",
            WhenFull = "The oldest is closed, a stranger's before a member's",
            Shown = ["node.peerPort.peerConnections", "node.peerPort.closed"],
            Test = "PeerDoorTests.Connections_MoreThanThereArePlaces_EndTheOldest",
        },
        new()
        {
            Resource = "Connections for large messages",
            Bound = "{PeeringOptions.MaxConnections}, or 1/{FileDescriptorBudget.PeerDivisor} of the open "
                + "files allowed; "
                + "1/8 of them for strangers",
            WhenFull = "The oldest is closed, a stranger's before a member's",
            Shown = ["node.peerPort.bulkConnections", "node.peerPort.closed"],
            Test = "PeerDoorTests.Connections_MoreThanThereArePlaces_EndTheOldest",
        },
        new()
        {
            Resource = "Calls on one of them",
            Bound = "{BulkCallLimiter.MaxCallsPerConnection}",
            Time = "{BulkCallTimeouts.ProgressTimeout} until it sends something, {BulkService.MaxCallTimeout} in all",
            WhenFull = "The member waits with the next call",
            Test = "BulkServiceTests.Ask_StallsBeforeItsFirstByte_EndsLongBeforeItsDeadline",
        },
        new()
        {
            Resource = "Calls on all of them",
            Bound = "{PeerServer.MaxCalls}",
            WhenFull = "A connection with its equal part of them waits with the next call",
            Test = "HostileKindsTests.Connections_OfEachKind_HarmNobodyAndLeaveNothing",
        },
        new()
        {
            Resource = "Calls on one of them that are cancelled before anything of their message came",
            Bound = "{RapidResetGuard.MaxExcessResets} more than are carried out",
            WhenFull = "The connection is closed",
            Shown = ["node.peerPort.closed"],
            Test = "HostileKindsTests.Member_ThatCancelsItsCallsAtOnce_LosesItsConnection",
        },
        new()
        {
            Resource = "Bytes on one of them that are not read yet",
            Bound = "{BulkClient.ConnectionWindow:bytes}, {BulkClient.StreamWindow:bytes} of a call",
            WhenFull = "The member waits with the rest",
            Test = "BulkClientTests.Ask_ManyWaitForTheBudgetOfTheOwner_AllArriveInTheEnd",
        },
    ];

    private static Limit[] Gossip =>
    [
        new()
        {
            Resource = "A message",
            Bound = "{GossipCodec.MaxLength:bytes}",
            WhenFull = "It is dropped",
            Shown = ["node.gossip.dropped"],
            Test = "GossipCodecTests.Read_DamagedBytes_ThrowsNothing",
        },
        new()
        {
            Resource = "Members that are known, dead ones included",
            Bound = "{MemberTable.MaxMembers}",
            Time = "{GossipParameters.DeadMemberRetention:ms} for those that died or left",
            WhenFull = "New ones are not heard of",
            Test = "GossipLimitsTests.Receive_MoreMembersThanThereMayBe_KeepsTheFirst",
        },
        new()
        {
            Resource = "Outdated rumors that wait to be passed on",
            Bound = "{MemberTable.MaxMembers}",
            WhenFull = "They are dropped",
            Test = "GossipLimitsTests.Rumors_ThatComeFasterThanTheyAreSent_DoNotPileUp",
        },
        new()
        {
            Resource = "Virtual nodes of the ring, 8 bytes each",
            Bound = "{SlotTable.MaxVirtualNodes}",
            WhenFull = "Each member gets fewer",
            Test = "SlotTableTests.Table_OfManyHeavyMembers_TakesBoundedMemory",
        },
        new()
        {
            Resource = "What is known of a member",
            Bound = "{Member.MaxNameLength} characters of its name and of its zone, "
                + "{GossipCodec.MaxClientEndpointsLength} of the names and addresses of its client endpoints, "
                + "which are {GossipCodec.MaxClientEndpoints} at most",
            WhenFull = "The message is dropped",
            Shown = ["node.gossip.dropped"],
            Test = "GossipLimitsTests.Read_RumorWithMoreTextThanAMemberHas_IsDamaged",
        },
        new()
        {
            Resource = "Pings for other members that wait for an answer",
            Bound = "{FailureDetector.MaxRelays}",
            Time = "{FailureDetector.NackTimeout:ms}",
            WhenFull = "The next one is not sent",
            Test = "GossipLimitsTests.Receive_MorePingRequestsThanCanWait_LeavesOutTheRest",
        },
        new()
        {
            Resource = "Messages by a lane of their own, to whatever address others name",
            Bound = "{GossipClient.MaxConcurrentSends}; {GossipClient.MaxSendsToUnknownMembers} "
                + "to nodes that are no members",
            Time = "{GossipClient.SendTimeout}",
            WhenFull = "The next one is not sent",
            Test = "GossipOverThePortTests.Send_ToMoreThanMayBeAtOnce_LeavesOutStrangersFirst",
        },
    ];

    private static Limit[] Lanes =>
    [
        new()
        {
            Resource = "A frame of a lane",
            Bound = "{FrameHeader.MaxFrameSize:bytes}",
            WhenFull = "The lane is closed",
            Shown = ["node.peerPort.closed"],
            Test = "LaneInputTests.Read_LengthAboveTheLimit_IsRefusedBeforeAnyOfItIsTaken",
        },
        new()
        {
            Resource = "Requests of a lane that wait at the owner",
            Bound = "{PeerRequestLimiter.MaxLoads} loads, {PeerRequestLimiter.MaxUrgent} revocations and the like, "
                + "{PeerRequestLimiter.MaxOthers} others",
            Time = "The request's deadline",
            WhenFull = "The next one of its kind fails as busy",
            Shown = ["node.peerPort.refused"],
            Test = "LanePlacesTests.Loads_InAllTheirPlaces_RefuseTheNextLoadAndNoRevocation",
        },
        new()
        {
            Resource = "Loads that go on after the member that asked for them has cancelled",
            Bound = "{PeerReadHandler.MaxDelayedCancellations} keys",
            Time = "{PeerReadHandler.CancelDelay}",
            WhenFull = "The next one is cancelled at once",
            Shown = ["groups.*.localLoadErrors"],
            Test = "LoadsDuringLossTests.Loads_ThatAMemberCancels_GoOnOnlyUpToALimit",
        },
        new()
        {
            Resource = "Replies that the other side of a lane does not read",
            Bound = "{ServerConnection.MaxUnreadBytes:bytes}, and as much again of short ones",
            Time = "{FrameWriter.WriteTimeout} for each {FrameWriter.MaxWriteBytes:bytes}",
            WhenFull = "Longer ones are parked; then the lane is closed",
            Shown = ["node.peerPort.bufferedBytes", "node.peerPort.closed"],
            Test = "LanePlacesTests.Client_ThatReadsNothing_IsClosedBeforeMemoryGrows",
        },
        new()
        {
            Resource = "Frames that came in part, and replies not read, of all lanes together",
            Bound = "{ConnectionMemoryLimiter.MaxBytes:bytes}",
            WhenFull = "The lane that has most of it is closed",
            Shown = ["node.peerPort.bufferedBytes", "node.peerPort.closed"],
            Test = "LanePlacesTests.Clients_WithFramesThatComeInPart_LoseThoseThatHoldMost",
        },
        new()
        {
            Resource = "Parked replies: too long for a lane, and not fetched yet",
            Bound = "{DeferredReplyStore.MaxCount}",
            Time = "{DeferredReplyStore.FetchTimeout}",
            WhenFull = "The lane that has most of them loses its oldest one, or its next one",
            Shown = ["node.peerPort.deferredReplies"],
            Test = "ParkedRepliesTests.Park_WithoutAPlace_TakesItFromTheLaneThatHasMost",
        },
        new()
        {
            Resource = "Calls to one member that are not answered yet",
            Bound = "{PendingRequests.MaxCount}",
            Time = "{--request-timeout}",
            WhenFull = "The next one fails as busy",
            Shown = ["node.peerErrors"],
            Test = "LaneCallsTests.Open_WhenAllPlacesAreTaken_IsRefusedUntilOneIsFree",
        },
        new()
        {
            Resource = "Requests that a member does not read",
            Bound = "{ClientConnection.MaxQueuedBytes:bytes}",
            Time = "{--request-timeout}",
            WhenFull = "The next one fails as busy",
            Shown = ["node.peerErrors"],
            Test = "PeerLaneFaultTests.Ask_OwnerThatReadsNothing_IsBusyBeforeMemoryGrows",
        },
    ];

    private static Limit[] LargeMessages =>
    [
        new()
        {
            Resource = "A message between members",
            Bound = "{PeeringOptions.MaxMessageBytes:bytes}",
            Time = "{BulkCallTimeouts.ProgressTimeout} for each {BulkCallTimeouts.MinProgressBytes:bytes}",
            WhenFull = "The request fails as too large",
            Shown = ["node.peerErrors"],
            Test = "PeerTransportTests.Ask_RequestTooLarge_IsTooLargeAndReplyTooLargeIsBroken",
        },
        new()
        {
            Resource = "Messages above {MessageBudget.MaxUncountedBytes:bytes} in memory",
            Bound = "{--max-in-flight}, a quarter each for requests and replies, sent and taken",
            Time = "The request's deadline, or {MessageBudget.StallTimeout} without progress while others wait",
            WhenFull = "The next one waits for its turn, and fails with 503 at its deadline",
            Shown =
            [
                "node.messages.requestsReceived.bytes", "node.messages.repliesSent.waiting", "node.messages.refused",
            ],
            Test = "MessageBudgetsTests.ManyAtOnce_SetAndGet_AllSucceedWithinTheRooms",
        },
        new()
        {
            Resource = "Long values of other members that callers of `GetAsync` get whole",
            Bound = "A quarter of {--max-in-flight}; what a caller has is the application's",
            Time = "{--request-timeout}",
            WhenFull = "The next one waits for its turn, and fails as busy at its deadline",
            Shown = ["groups.*.peerErrors"],
            Test = "LongValueTests.Get_LongValueOfAnotherMember_CountsUntilItsCallerHasIt",
        },
        new()
        {
            Resource = "Long values that others read where they lie",
            Bound = "1/{SharedShardState.QuotaDivisor} of the group's memory",
            Time = "Until the reader has them, with its own time limit",
            WhenFull = "The oldest one is no longer kept for its reader, who loses the rest if it is replaced",
            Test = "LongValueTests.Open_AsMuchIsBeingReadAsMayBe_WaitsForNobody",
        },
        new()
        {
            Resource = "Long values that are being received",
            Bound = "1/{SharedShardState.QuotaDivisor} of the group's memory",
            Time = "{BulkCallTimeouts.ProgressTimeout} for each {BulkCallTimeouts.MinProgressBytes:bytes}; "
                + "while others wait {LargeValueWriter.RateGracePeriod}, "
                + "and 1 s for each {LargeValueWriter.MinBytesPerSecond:bytes} that has come",
            WhenFull = "The next write waits for its turn, and fails with 503 at its deadline",
            Test = "LongValueTests.Set_WhileASlowOneHasTheRoom_TakesItFromThatOne",
        },
    ];

    private static Limit[] Kept =>
    [
        new()
        {
            Resource = "Entries",
            Bound = "`--memory`, divided among the groups by their `share`",
            Time = "Their time to live",
            WhenFull = "Others are evicted",
            Shown = ["groups.*.store.bytes", "groups.*.store.evicted"],
            Test = "BudgetKit.Write_MoreThanFits_EvictsUntilItFits",
        },
        new()
        {
            Resource = "Copies of hot entries of other members",
            Bound = "1/{NearCacheCoordinator.CacheMemoryDivisor} of the group's memory",
            Time = "{ExpirationPolicy.MaxNearCacheLifetime:ms}",
            WhenFull = "Others are evicted",
            Shown = ["groups.*.nearCache.bytes", "groups.*.nearCache.evicted"],
            Test = "CopyCacheTests.Keep_OfMoreThanFits_StaysWithinTheMemory",
        },
        new()
        {
            Resource = "The list of members with copies of this node's entries",
            Bound = "1/{NearCacheCoordinator.TableMemoryDivisor} of the group's memory",
            Time = "{ExpirationPolicy.MaxNearCacheLifetime:ms}",
            WhenFull = "No copy is granted",
            Shown = ["groups.*.nearCache.granted"],
            Test = "CopyTableTests.Grant_WhenTheTableIsFull_IsRefusedUntilRecordsAreOver",
        },
        new()
        {
            Resource = "Loaded entries on their way to a replica",
            Bound = "{ReplicationQueue.MaxQueuedKeys} keys, {ReplicationQueue.MaxQueuedBytes:bytes} of them",
            WhenFull = "The next ones count as missed",
            Shown = ["groups.*.replicas.skipped"],
            Test = "ReplicaQueueTests.Add_BeyondItsBound_CountsAsMissed",
        },
        new()
        {
            Resource = "Writes that a replica has missed, or an owner while others stood in",
            Bound = "{HintQueue.MaxQueuedKeys} keys, {HintQueue.MaxQueuedBytes:bytes} of them",
            Time = "Until the replica has them, or has left the cluster",
            WhenFull = "That member is brought all entries of these slots",
            Shown = ["groups.*.replicas.skipped"],
            Test = "ReplicaBacklogTests.Add_OfLongKeys_IsBoundedByTheirBytes",
        },
        new()
        {
            Resource = "Entries of a handoff that a member has not answered",
            Bound = "{SendWindow.WindowBytes:bytes} for each group, "
                + "{SendWindow.WindowBytesWhileLeaving:bytes} in a leave",
            Time = "{ReplicationSender.BackgroundTimeout} for a call",
            WhenFull = "The pass waits",
            Shown = ["node.migration.bytes"],
            Test = "HandoffPaceTests.Leave_ToAMemberThatDoesNotAnswer_HasOnlyItsWindowInFlight",
        },
        new()
        {
            Resource = "Members whose absence is remembered",
            Bound = "{ResurrectionGuard.MaxTrackedOutages}",
            Time = "Until {ResurrectionGuard.ReportWindow:ms} after their return",
            WhenFull = "The one that has been gone longest is forgotten, and keeps its entries if it returns",
            Test = "LongAbsenceTests.Members_ThatAreGoneInGreatNumbers_AreRememberedUpToALimit",
        },
        new()
        {
            Resource = "Connections to members that have left and still have slots",
            Bound = "Those of one link for each such member",
            Time = "Until it has given its slots away, or cannot be reached",
            WhenFull = "Those from an earlier time as a member are closed after `--request-timeout`",
            Test = "ViewPublisherTests.Member_ThatHasSlotsAndLeavesAThousandTimes_KeepsOneLink",
        },
        new()
        {
            Resource = "A page of a scan",
            Bound = "{LocalKeyScanner.MaxListedPerPage} keys, {LocalKeyScanner.MaxPageKeyBytes:bytes}",
            WhenFull = "The rest comes with the next page",
            Test = "ScanTests.Scan_OfLongKeys_EndsItsPageByBytes",
        },
    ];
}
