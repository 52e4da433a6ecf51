namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the reports with which members describe themselves.</summary>
internal static class ReportRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Collections of the members' reports, for `/v1/members` and `/v1/groups`",
            Bound = "One at a time, one diagnosis and one analysis",
            Time = "{ReportCollector.ReportTimeout} for all members; {MemberReporter.ProbeTimeout} more for the others",
            WhenFull = "Further requests share the result; a slow member is listed with an error",
            Test = "MemberReportTests.Collect_ByManyCallers_AsksEachMemberOnce",
        },
        new()
        {
            Resource = "The history of removals, and the counters of the analysis",
            Bound = "1/{KeyHistory.MemoryDivisor} of `--memory`; a group's counters take up to about 300 KB",
            WhenFull = "The oldest removals are forgotten",
            Test = "AnalysisTests.FullHistory_SaysHowFarBackItReaches",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Key patterns that a node counts for a group",
            Bound = "{PatternTable.MaxRows} detected and {ConfiguredPatterns.MaxCount} configured",
            WhenFull = "The least important patterns count as other keys",
            Test = "PatternTableTests.FloodOfPatterns_StaysBounded_AndHidesNoFrequentPattern",
        },
        new()
        {
            Resource = "Detected patterns in one node's part of an analysis",
            Bound = "{NodeSnapshot.MaxRows} for all groups",
            WhenFull = "Each group has fewer patterns and keys",
            Test = "AnalysisTests.ManyGroupsWithLongBinaryKeys_FitIntoAReport",
        },
        new()
        {
            Resource = "Entries that an analysis scans",
            Bound = "{MemoryProfiler.InitialEntries} of each group, then {MemoryProfiler.EntriesPerStep} in each step",
            Time = "{MemoryProfiler.StepInterval} between steps",
            WhenFull = "The report extrapolates, and the scan continues",
            Test = "AnalysisTests.LargeStore_IsEstimatedAtOnce_AndSearchedInTheBackground",
        },
        new()
        {
            Resource = "Audits of a group on a node",
            Bound = "One at a time, of up to {StalenessAuditor.MaxValueBytes:bytes}",
            Time = "At least {StalenessAuditor.IntervalMilliseconds:ms} apart",
            WhenFull = "Further hits are not audited",
            Test = "AuditTests.AuditsFollowTheRatio_UpToTwoPerSecond",
        },
        new()
        {
            Resource = "REST and gRPC responses with reports or statistics that are being sent",
            Bound = "{ReportResponseLimiter.MaxConcurrentResponses}",
            Time = "{WriteTimeoutPipe.WriteTimeout} without progress, or the limit of a gRPC response",
            WhenFull = "Further requests fail with 503 or `UNAVAILABLE`",
            Test = "RestClusterTests.Responses_ThatAreNotRead_AreBoundedAndLeaveTheGroupListAvailable",
        },
        new()
        {
            Resource = "Waiting for the outcome of `POST /v1/node/leave`",
            Bound = "One request for each client connection; all share one migration",
            Time = "{--migration-timeout} without progress",
            WhenFull = "The response says how many slots were not migrated",
            Test = "RestClusterTests.Leave_WhoseMigrationIsCutShort_SaysSoAndExplainsTheNodesStateMeanwhile",
        },
        new()
        {
            Resource = "Requests from other members for this node's report",
            Bound = "{MemberReporter.MaxConcurrentRequests}",
            WhenFull = "The request fails with `Busy`, and the member is listed with an error",
            Test = "MemberReportTests.Requests_BeyondTheLimit_AreRefusedAsBusy",
        },
        new()
        {
            Resource = "Clients whose requests a node counts",
            Bound = "{ClientLoadTable.MaxRows} in a minute, with names of {ClientLoadTable.MaxNameLength} characters; "
                + "an analysis names {ClusterReport.MaxClients}",
            WhenFull = "The least active clients are combined under the name `*`",
            Test = "ClientLoadTests.FloodOfNames_HidesNoHeavyClientAndLosesNoRequest",
        },
        new()
        {
            Resource = "Size of a member's report",
            Bound = "{ReportCodec.MaxReportBytes:bytes}",
            WhenFull = "The member is listed with an error",
            Test = "MemberReportTests.Report_AboveTheSizeLimit_IsARowWithAnError",
        },
        new()
        {
            Resource = "Hot keys in a member's report",
            Bound = "{GroupReport.MaxHotKeys} in a group and {MemberReporter.MaxHotKeys} in all, each with its first "
                + "{HotKeyReport.MaxKeyLength:bytes}",
            WhenFull = "The keys with the lowest read rates are omitted",
            Test = "MemberReportTests.HotKeys_ManyAndLong_AreBounded",
        },
    ];
}
