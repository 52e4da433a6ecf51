namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the reports with which members describe themselves.</summary>
internal static class ReportRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Collections of the members' reports, for `/v1/members` and `/v1/groups`",
            Bound = "One at a time, and one diagnosis",
            Time = "{ReportCollector.ReportTimeout} for all members; {MemberReporter.ProbeTimeout} more in a diagnosis",
            WhenFull = "Further requests share the result; a slow member is listed with an error",
            Test = "MemberReportTests.Collect_ByManyCallers_AsksEachMemberOnce",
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
