namespace Pinyon.Architecture.Tests.Limits;

/// <summary>What clients can hold, and the loads that they cause.</summary>
internal static class ClientRows
{
    public static Limit[] Clients =>
    [
        new()
        {
            Resource = "Connections",
            Bound = "{--max-connections}, or what the limit of open files leaves",
            Time = "{ServerHost.IdleTimeout} without a request, {ServerHost.HeadersTimeout} for a request's head",
            WhenFull = "The longest idle one is closed; if none is idle, the new one",
            Shown = ["clients.connections", "clients.connectionsEvicted", "clients.connectionsRefused"],
            Test = "SlowClientsTests.TenThousandSlowClients_OnOneNode_AreBoundedAndHarmNobody",
        },
        new()
        {
            Resource = "A TLS handshake, where the node has a certificate",
            Bound = "One for each connection",
            Time = "{HttpsCertificateProvider.HandshakeTimeout}",
            WhenFull = "The connection is closed",
            Test = "HttpsTests.Client_ThatBeginsNoHandshake_LosesItsConnection",
        },
        new()
        {
            Resource = "Files and sockets",
            Bound = "`ulimit -n`: {FileDescriptorBudget.Reserved} are kept for the process itself, and some "
                + "for members and loads",
            WhenFull = "The limits of connections add up to less",
            Test = "DescriptorTests.Clients_MoreThanTheOpenFilesAllowed_HarmNobody",
        },
        new()
        {
            Resource = "The line of a request",
            Bound = "{ServerHost.MaxRequestLine:bytes}",
            Time = "{ServerHost.HeadersTimeout}",
            WhenFull = "414",
            Test = "HttpRequestTests.RequestLine_LongerThanThatOfAnyKey_IsRefused",
        },
        new()
        {
            Resource = "A request's body",
            Bound = "{--max-body}",
            Time = "{TransferTimeout.GracePeriod}, and 1 s for each {TransferTimeout.MinBytesPerSecond:bytes} that has come",
            WhenFull = "413; 408 if it comes too slowly",
            Test = "RequestBodiesTests.Read_BeyondTheLimit_IsRefusedAndHoldsNothing",
        },
        new()
        {
            Resource = "Answers that a client does not read",
            Bound = "{ServerHost.MaxResponseBuffer:bytes} and one more answer; its connection counts as idle",
            Time = "{WriteTimeoutPipe.WriteTimeout}",
            WhenFull = "The connection is closed",
            Test = "UnreadAnswersTests.Clients_ThatNeverRead_KeepNoOtherOutAndHoldNoSockets",
        },
        new()
        {
            Resource = "A JSON body",
            Bound = "Nested {JsonBodyParser.MaxDepth} deep; {SdcsBodyParser.MaxFields} keys of SDCS",
            WhenFull = "400; 413",
            Test = "LrucacheTests.Document_NestedTooDeeply_IsRefusedWithTheLimit",
        },
        new()
        {
            Resource = "Fields of a form or a query",
            Bound = "{Form.MaxFields}, decoded in the memory of their request",
            WhenFull = "413",
            Test = "SpringcacheTests.Form_OfTooManyFields_IsRefused",
        },
        new()
        {
            Resource = "A connection after a request whose end is ambiguous",
            Bound = "No further request",
            WhenFull = "The connection is closed",
            Test = "SmugglingTests.Request_HiddenInAnother_IsNeverRun",
        },
        new()
        {
            Resource = "Pings that `/setpeer` causes",
            Bound = "One at a time for each member",
            Time = "{LinkProber.PingTimeout}",
            WhenFull = "Requests share the next one",
            Test = "PingTests.Pings_OfManyCallers_AreShared",
        },
        new()
        {
            Resource = "A line of the shell",
            Bound = "{Terminal.MaxLineLength} characters; {ShellText.MaxDisplayedBytes:bytes} of a value are shown",
            WhenFull = "The line is refused",
            Test = "ShellCommandsTests.Line_TooLong_IsRefusedAndNotRunInPart",
        },
        new()
        {
            Resource = "All bodies together",
            Bound = "A quarter of `--memory`, or twice `--max-body` if that is more; "
                + "{RequestBodyReader.AlwaysAcceptedBytes:bytes} of each connection are always accepted",
            WhenFull = "503",
            Shown = ["clients.bodyBytes"],
            Test = "RequestBodiesTests.Read_WhileOthersHoldAllThereIs_IsBusyAndThenServed",
        },
        new()
        {
            Resource = "A long value that a client reads",
            Bound = "{StreamingResponse.ChunkSize:bytes} of it in memory beside the store, and "
                + "{StreamingResponse.LargeSendBuffer:bytes} in the system's buffers; with more than {StreamingResponse.MaxLargeBufferResponses} "
                + "such readers, {StreamingResponse.SmallChunkSize:bytes} and {ConnectionLimitSetup.DefaultSendBufferSize:bytes} for the others",
            Time = "{TransferTimeout.GracePeriod}, and 1 s for each {TransferTimeout.MinBytesPerSecond:bytes}",
            WhenFull = "The connection is closed",
            Test = "LongAnswerTests.Client_ThatReadsSlowly_LosesItsConnection",
        },
        new()
        {
            Resource = "Answers of `/metrics`, and those of the dashboard",
            Bound = "{ReportLimiter.MaxConcurrentReports} of each at once",
            Time = "{ReportLimiter.SendTimeout}, then the request is aborted",
            WhenFull = "503",
            Test = "MetricsTests.Scrapes_ThatAreNotRead_AreBounded",
        },
        new()
        {
            Resource = "Series of a metric",
            Bound = "{MetricFamily.MaxSeries}",
            WhenFull = "New ones are not counted until a scrape has dropped those that did not change",
            Test = "MetricsTests.Series_WithoutEnd_AreBoundedAndMakeRoom",
        },
        new()
        {
            Resource = "Hot keys on the dashboard",
            Bound = "{DashboardReports.MaxHotKeys}, and {DashboardReports.MaxKeyLength:bytes} of each",
            WhenFull = "The rest is not shown",
            Test = "DashboardTests.Reports_OfOddKeys_AreShortAndHaveNoValue",
        },
        new()
        {
            Resource = "Lines in the log",
            Bound = "One of each kind in {RateLimitedLoggerProvider.Interval}, with a count",
            WhenFull = "Further ones are counted",
            Test = "StrangersLogTests.Flood_OfOneKind_IsALineAMinuteWithACount",
        },
    ];

    public static Limit[] Loads =>
    [
        new()
        {
            Resource = "Loads of a group under way",
            Bound = "{GroupOptions.MaxConcurrentLoads}, or `max-concurrent-loads` of the group",
            Time = "{GroupOptions.LoadTimeout}, or `load-timeout` of the group",
            WhenFull = "The next one waits for its turn, and fails with 503 at its deadline",
            Shown = ["groups.*.localLoads", "groups.*.localLoadErrors"],
            Test = "HangingLoaderTests.Callers_BeyondTheLimitOfLoads_WaitTheirTurnOrAreToldThatItIsBusy",
        },
        new()
        {
            Resource = "Threads of a group's loader",
            Bound = "Twice `max-concurrent-loads` of the group",
            Time = "{LoaderTaskScheduler.IdleTimeout} without work",
            WhenFull = "The next load waits for its turn",
            Test = "BlockingLoaderTests.BlockingLoaders_ManyMoreThanThreadsOfThePool_DelayNothingElse",
        },
        new()
        {
            Resource = "The answer of an origin",
            Bound = "{ConfiguredGroup.DefaultMaxValueBytes:bytes}, or `max-value-size` of the group",
            Time = "As the load",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "HttpLoaderTests.Load_BodyWithoutEnd_FailsAtTheLimit",
        },
        new()
        {
            Resource = "Connections of a group to a database host",
            Bound = "{ConfiguredGroup.DefaultSqlLoads}, or `max-concurrent-loads`; each counts as "
                + "{SqlLoaderOptions.FileDescriptorsPerLoad} open files",
            Time = "{SqlLoader.ConnectTimeoutSeconds} s to open, about {SqlLoader.IdleTimeoutSeconds} s without work",
            WhenFull = "The next load waits for its turn",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_ManyAtOnce_ShareTheGroupsConnections",
        },
        new()
        {
            Resource = "A query that hangs",
            Bound = "One for each connection",
            Time = "As the load; {SqliteLoader.LockTimeoutSeconds} s for a lock of SQLite",
            WhenFull = "It is cancelled at the database; a connection that stays silent is closed",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_QueryHangs_IsCancelledAtTheServer",
        },
        new()
        {
            Resource = "Rows of a query",
            Bound = "The database sends {SqlLoader.MaxRows} at most",
            Time = "As the load",
            WhenFull = "The load fails at the second row",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_RowsWithoutEnd_FailsAtTheSecond",
        },
        new()
        {
            Resource = "The value of a query",
            Bound = "{ConfiguredGroup.DefaultMaxValueBytes:bytes}, or `max-value-size`; several times that while it "
                + "is converted",
            Time = "As the load",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlGroupTests.Get_DatabaseStartsAfterTheNodes_LoadsWithinBounds",
        },
    ];
}
