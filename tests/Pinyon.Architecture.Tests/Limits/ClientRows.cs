namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for HTTP clients and for loads.</summary>
internal static class ClientRows
{
    public static Limit[] Clients =>
    [
        new()
        {
            Resource = "TLS handshakes, if the node has an HTTP certificate",
            Bound = "One for each connection",
            Time = "{HttpsCertificateProvider.HandshakeTimeout}",
            WhenFull = "The connection is closed",
            Test = "HttpsTests.Client_ThatBeginsNoHandshake_LosesItsConnection",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Open files and sockets",
            Bound = "`ulimit -n`, of which {FileDescriptorBudget.Reserved} are reserved for the process itself, and "
                + "more for peer connections and loads",
            WhenFull = "The node lowers its connection limits to fit",
            Test = "DescriptorTests.Clients_MoreThanTheOpenFilesAllowed_DoNotAffectOthers",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Length of the HTTP request line",
            Bound = "{ServerHost.MaxRequestLine:bytes}",
            WhenFull = "The request fails with 414",
            Test = "HttpRequestTests.RequestLine_LongerThanThatOfAnyKey_IsRefused",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Size of a request body",
            Bound = "{--max-body}, or less in a small container",
            Time = "It must arrive within {TransferTimeout.GracePeriod}, plus 1 s for each "
                + "{TransferTimeout.MinBytesPerSecond:bytes}",
            WhenFull = "The request fails with 413, or with 408 if the body arrives too slowly",
            Test = "RequestBodyReaderTests.Read_BeyondTheLimit_IsRefusedAndHoldsNothing",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Responses that a client has not read",
            Bound = "{ServerHost.MaxResponseBuffer:bytes} plus one response",
            WhenFull = "The connection is closed after {WriteTimeoutPipe.WriteTimeout}",
            Test = "UnreadResponsesTests.Clients_ThatNeverRead_DoNotBlockOthersAndHoldNoSockets",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Structure of a JSON body",
            Bound = "{JsonBodyParser.MaxDepth} levels of nesting; {BatchLimiter.MaxKeysLimit} keys in an SDCS "
                + "request, or fewer in a small container",
            WhenFull = "The request fails with 400 (nesting) or 413 (keys)",
            Test = "LrucacheTests.Document_NestedTooDeeply_IsRefusedWithTheLimit",
        },
        new()
        {
            Resource = "Memory for bodies, batches, Redis clients and large messages together",
            Bound = "The [request memory](../operate/sizing.md#request-memory); most uses may exceed it by one request",
            WhenFull = "Each use gets only its guaranteed share, and behaves as at its own limit",
            Test = "MemoryDefaultsTests.Budgets_OfAllFrontEndsAndMembers_ShareTheRequestMemory",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Memory for all running batches and scans",
            Bound = "An eighth of the working memory, at {BatchLimiter.BytesPerKey} bytes for each key plus its value",
            WhenFull = "Further requests wait for up to {RequestBodyReader.WaitTimeout}, and then fail with 503",
            Test = "MemoryLimitTests.Batches_OfManyClients_SucceedWithinTheLimit",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Values in the response to one batch get",
            Bound = "{BatchLimiter.MaxReadBytes:bytes}, or less in a small container",
            WhenFull = "The other keys get the error `response_full`",
            Test = "RestBatchTests.BatchGet_OfMoreBytesThanFit_ReturnsTheOtherValuesAsErrors",
        },
        new()
        {
            Resource = "Responses to REST batches and scans that a client has not read",
            Bound = "They count towards the memory for batch requests",
            Time = "{TransferTimeout.GracePeriod}, plus 1 s for each {TransferTimeout.MinBytesPerSecond:bytes}; "
                + "{MemoryBudget.StallTimeout} for each {BatchReservation.MinProgressBytes:bytes} while other "
                + "requests wait for the memory",
            WhenFull = "The connection is closed",
            Test = "StreamingResponseTests.Json_WhileAnotherRequestWaitsForItsMemory_IsAbortedOnceItsClientStalls",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Fields in a form or query string",
            Bound = "{FormParser.MaxFields}",
            WhenFull = "The request fails with 413",
            Test = "SpringcacheTests.Form_OfTooManyFields_IsRefused",
        },
        new()
        {
            Resource = "Requests that follow a request of ambiguous length on the same connection",
            Bound = "None, to prevent request smuggling",
            WhenFull = "The connection is closed",
            Test = "SmugglingTests.Request_HiddenInAnother_IsNeverRun",
        },
        new()
        {
            Resource = "Pings triggered by `/setpeer`",
            Bound = "One at a time for each member",
            Time = "{LinkProber.PingTimeout}",
            WhenFull = "Waiting requests share the next ping",
            Test = "PingTests.Pings_OfManyCallers_AreShared",
        },
        new()
        {
            Resource = "Length of a line in the interactive shell",
            Bound = "{ShellTerminal.MaxLineLength} characters of input; "
                + "{ShellText.MaxDisplayedBytes:bytes} of a value are "
                + "displayed",
            WhenFull = "The input line is rejected",
            Test = "ShellInterpreterTests.Line_TooLong_IsRefusedAndNotRunInPart",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Total size of all request bodies in flight",
            Bound = "A quarter of the working memory, or `--max-body` if that is larger. Bodies of up to "
                + "{RequestBodyReader.AlwaysAcceptedBytes:bytes} are always accepted",
            WhenFull = "Further requests wait for up to {RequestBodyReader.WaitTimeout}, and then fail with 503",
            Shown = ["clients.bodyBytes"],
            Test = "RequestBodyReaderTests.Read_WhileOthersHoldTheWholeBudget_IsBusyAndThenServed",
        },
        new()
        {
            Resource = "Buffers for streaming a large value to a client",
            Bound = "{StreamingResponse.ChunkSize:bytes} in the process and {StreamingResponse.LargeSendBuffer:bytes} "
                + "in the socket for up to {StreamingResponse.MaxLargeBufferResponses} responses; "
                + "{StreamingResponse.SmallChunkSize:bytes} and {ConnectionLimitSetup.DefaultSendBufferSize:bytes} "
                + "for each further response",
            Time = "{TransferTimeout.GracePeriod}, plus 1 s for each {TransferTimeout.MinBytesPerSecond:bytes}",
            WhenFull = "The connection is closed",
            Test = "StreamingResponseTests.Client_ThatReadsSlowly_LosesItsConnection",
        },
        new()
        {
            Resource = "Concurrent responses from `/metrics`, the dashboard's state and the dashboard's analysis",
            Bound = "{ReportLimiter.MaxConcurrentReports} of each",
            Time = "{ReportLimiter.SendTimeout}, after which the request is aborted",
            WhenFull = "Further requests fail with 503",
            Test = "MetricsTests.Scrapes_ThatAreNotRead_AreBounded",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Time series of one metric",
            Bound = "{MetricFamily.MaxSeries}",
            WhenFull = "New series are not recorded until a scrape has dropped the series that did not change",
            Test = "MetricsTests.Series_WithoutLimit_AreBoundedAndEvictOldSeries",
        },
        new()
        {
            Resource = "Hot keys on the dashboard",
            Bound = "{DashboardReports.MaxHotKeys} keys, and {HotKeyReport.MaxKeyLength:bytes} of each key",
            WhenFull = "Further keys are omitted, and longer keys are truncated",
            Test = "DashboardTests.Reports_OfOddKeys_AreShortAndHaveNoValue",
        },
        new()
        {
            Resource = "Log messages that remote connections can trigger",
            Bound = "One message of each kind every {RateLimitedLoggerProvider.Interval}",
            WhenFull = "Further messages are suppressed, and their count is logged",
            Test = "RateLimitedLoggerProviderTests.Flood_OfOneKind_IsALineAMinuteWithACount",
        },
    ];

    public static Limit[] Loads =>
    [
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Concurrent loads in a group",
            Bound = "`max-concurrent-loads` ({GroupOptions.MaxConcurrentLoads})",
            Time = "Each may take `load-timeout` ({GroupOptions.LoadTimeout})",
            WhenFull = "Further loads wait in a queue if they can finish in time, and otherwise fail early with 503",
            Shown = ["groups.*.localLoads", "groups.*.localLoadErrors"],
            Test = "OverloadTests.NewKeys_BeyondCapacity_SucceedAtCapacityAndTheRestFailEarly",
        },
        new()
        {
            Resource = "Keys whose reloads back off separately after a failure",
            Bound = "{OriginHealth.MaxFailingKeys} for each group",
            Time = "{OriginHealth.FailureLifetime} after the last failure",
            WhenFull = "Further keys share one backoff",
            Test = "FailingOriginTests.FailingKeys_BeyondTheLimit_ShareOneBackoff",
        },
        new()
        {
            Resource = "Keys of one batch that the caller loads concurrently because their owners have no loader",
            Bound = "{LeasedLoader.MaxConcurrentKeys}",
            Time = "{--request-timeout}",
            WhenFull = "Further keys wait until a load completes",
            Test = "LeasedLoaderTests.Batch_OfVeryManyKeys_IsLoadedInParts",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Queued background refreshes",
            Bound = "{ReadThroughLoader.MaxQueuedRefreshes} for each group",
            WhenFull = "The refresh is skipped, and a later read starts it",
            Test = "RetainedBufferTests.Refreshes_BeyondTheQueueLimit_AreSkipped",
        },
        new()
        {
            Resource = "Values that the server has loaded from HTTP or file origins, until their callers have them",
            Bound = "Two thirds of the heap limit",
            Time = "The group's `load-timeout`",
            WhenFull = "Further loads wait",
            Test = "MemoryLimitTests.LargeLoads_OfManyClients_SucceedWithinTheLimit",
        },
        new()
        {
            Resource = "Threads that run a group's loader",
            Bound = "Twice the group's `max-concurrent-loads`",
            Time = "{LoaderTaskScheduler.IdleTimeout} while idle",
            WhenFull = "Further loads wait in a queue",
            Test = "BlockingLoaderTests.BlockingLoaders_ManyMoreThanThreadsOfThePool_DelayNothingElse",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Redirects that one load from an HTTP origin follows",
            Bound = "{HttpLoader.MaxRedirects}, all within the origin",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "HttpLoaderTests.Load_RedirectLoop_Fails",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Size of a response from an origin",
            Bound = "`max-value-size` ({ConfiguredGroup.DefaultMaxValueBytes:bytes})",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "HttpLoaderTests.Load_BodyWithoutLimit_FailsAtTheLimit",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Connections from a group to a database host",
            Bound = "`max-concurrent-loads` ({ConfiguredGroup.DefaultSqlLoads} for a database)",
            Time = "Connecting may take {SqlLoader.ConnectTimeoutSeconds} s, and idle connections close after about "
                + "{SqlLoader.IdleTimeoutSeconds} s",
            WhenFull = "Further loads wait in a queue",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_ManyAtOnce_ShareTheGroupsConnections",
        },
        new()
        {
            Resource = "Running SQL queries",
            Bound = "One for each database connection",
            Time = "The group's `load-timeout`; {SqliteLoader.LockTimeoutSeconds} s to acquire a SQLite lock",
            WhenFull = "The query is cancelled in the database, and a connection that does not respond is closed",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_QueryHangs_IsCancelledAtTheServer",
        },
        new()
        {
            Resource = "Rows returned by a SQL query",
            Bound = "The database sends at most {SqlLoader.MaxRows}",
            Time = "The group's `load-timeout`",
            WhenFull = "The load fails if there is a second row",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Load_RowsWithoutLimit_FailsAtTheSecond",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Size of a value returned by a SQL query",
            Bound = "`max-value-size` ({ConfiguredGroup.DefaultMaxValueBytes:bytes})",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlGroupTests.Get_DatabaseStartsAfterTheNodes_LoadsWithinBounds",
        },
    ];
}
