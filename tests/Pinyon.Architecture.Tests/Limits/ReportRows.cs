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
            Test = "MemberReportTests.Concurrent_callers_share_one_report_request_per_member",
        },
        new()
        {
            Resource = "The history of removals, and the counters of the analysis",
            Bound = "1/{KeyHistory.MemoryDivisor} of `--memory`; a group's counters take up to about 300 KB",
            WhenFull = "The oldest removals are forgotten",
            Test = "AnalysisTests.Explain_says_how_far_back_a_full_removal_history_reaches",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Key patterns that a node counts for a group",
            Bound = "{PatternTable.MaxRows} detected and {ConfiguredPatterns.MaxCount} configured",
            WhenFull = "The least important patterns count as other keys",
            Test = "PatternTableTests.A_flood_of_patterns_neither_overflows_the_table_nor_hides_a_frequent_one",
        },
        new()
        {
            Resource = "Detected patterns in one node's part of an analysis",
            Bound = "{NodeSnapshot.MaxRows} for all groups",
            WhenFull = "Each group has fewer patterns and keys",
            Test = "AnalysisTests.Many_groups_with_long_binary_keys_fit_into_one_report",
        },
        new()
        {
            Resource = "Entries that an analysis scans",
            Bound = "{MemoryProfiler.InitialEntries} of each group, then {MemoryProfiler.EntriesPerStep} in each step",
            Time = "{MemoryProfiler.StepInterval} between steps",
            WhenFull = "The report extrapolates, and the scan continues",
            Test = "AnalysisTests.A_large_store_is_estimated_at_once_and_scanned_in_the_background",
        },
        new()
        {
            Resource = "Audits of a group on a node",
            Bound = "One at a time, of up to {IStalenessAuditor.MaxValueBytes:bytes}",
            Time = "At least {StalenessAuditor.IntervalMilliseconds:ms} apart",
            WhenFull = "Further hits are not audited",
            Test = "AuditTests.Audits_follow_the_configured_ratio_up_to_two_per_second",
        },
        new()
        {
            Resource = "REST and gRPC responses with reports or statistics that are being sent",
            Bound = "{ReportResponseLimiter.MaxConcurrentResponses}",
            Time = "{WriteTimeoutPipe.WriteTimeout} without progress, or the limit of a gRPC response",
            WhenFull = "Further requests fail with 503 or `UNAVAILABLE`",
            Test = "RestClusterTests.Unread_reports_are_limited_while_the_plain_group_list_stays_available",
        },
        new()
        {
            Resource = "Waiting for the outcome of `POST /v1/node/leave`",
            Bound = "One request for each client connection; all share one migration",
            Time = "{--migration-timeout} without progress",
            WhenFull = "The response says how many slots were not migrated",
            Test = "RestClusterTests.Leave_reports_the_remaining_slots_when_its_migration_is_cancelled",
        },
        new()
        {
            Resource = "Requests from other members for this node's report",
            Bound = "{MemberReporter.MaxConcurrentRequests}",
            WhenFull = "The request fails with `Busy`, and the member is listed with an error",
            Test = "MemberReportTests.Report_requests_beyond_the_limit_are_refused_as_busy",
        },
        new()
        {
            Resource = "Clients whose requests a node counts",
            Bound = "{ClientLoadTable.MaxRows} in a minute, with names of {ClientLoadTable.MaxNameLength} characters; "
                + "an analysis names {ClusterReport.MaxClients}",
            WhenFull = "The least active clients are combined under the name `*`",
            Test = "ClientLoadTests.A_flood_of_client_names_hides_no_heavy_client_and_keeps_totals_exact",
        },
        new()
        {
            Resource = "Size of a member's report",
            Bound = "{ReportCodec.MaxReportBytes:bytes}",
            WhenFull = "The member is listed with an error",
            Test = "MemberReportTests.An_oversized_report_appears_as_an_error_row",
        },
        new()
        {
            Resource = "Hot keys in a member's report",
            Bound = "{GroupReport.MaxHotKeys} in a group and {MemberReporter.MaxHotKeys} in all, each with its first "
                + "{HotKeyReport.MaxKeyLength:bytes}",
            WhenFull = "The keys with the lowest read rates are omitted",
            Test = "MemberReportTests.A_report_limits_the_number_and_length_of_hot_keys",
        },
    ];
}
