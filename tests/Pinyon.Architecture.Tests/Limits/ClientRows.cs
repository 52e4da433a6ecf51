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
            Test = "HttpsTests.A_client_that_starts_no_TLS_handshake_is_disconnected",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Open files and sockets",
            Bound = "`ulimit -n`, of which {FileDescriptorBudget.Reserved} are reserved for the process itself, and "
                + "more for peer connections and loads",
            WhenFull = "The node lowers its connection limits to fit",
            Test = "DescriptorTests.A_node_keeps_serving_when_clients_outnumber_its_file_descriptors",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Length of the HTTP request line",
            Bound = "{ServerHost.MaxRequestLine:bytes}",
            WhenFull = "The request fails with 414",
            Test = "HttpRequestTests.A_request_line_longer_than_any_key_needs_is_rejected",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Size of a request body",
            Bound = "{--max-body}, or less in a small container",
            Time = "It must arrive within {TransferTimeout.GracePeriod}, plus 1 s for each "
                + "{TransferTimeout.MinBytesPerSecond:bytes}",
            WhenFull = "The request fails with 413, or with 408 if the body arrives too slowly",
            Test = "RequestBodyReaderTests.An_oversized_body_gets_status_413_and_holds_no_memory",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Responses that a client has not read",
            Bound = "{ServerHost.MaxResponseBuffer:bytes} plus one response",
            WhenFull = "The connection is closed after {WriteTimeoutPipe.WriteTimeout}",
            Test = "UnreadResponsesTests.Clients_that_never_read_neither_block_others_nor_leak_sockets",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Structure of a JSON body",
            Bound = "{JsonBodyParser.MaxDepth} levels of nesting; {BatchLimiter.MaxKeysLimit} keys in an SDCS "
                + "request, or fewer in a small container",
            WhenFull = "The request fails with 400 (nesting) or 413 (keys)",
            Test = "LrucacheTests.The_error_for_a_document_nested_too_deeply_names_the_limit",
        },
        new()
        {
            Resource = "Memory for bodies, batches, Redis clients and large messages together",
            Bound = "The [request memory](../operate/sizing.md#request-memory); most uses may exceed it by one request",
            WhenFull = "Each use gets only its guaranteed share, and behaves as at its own limit",
            Test = "MemoryDefaultsTests.All_front_ends_and_peer_connections_share_one_request_memory_budget",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Memory for all running batches and scans",
            Bound = "An eighth of the working memory, at {BatchLimiter.BytesPerKey} bytes for each key plus its value",
            WhenFull = "Further requests wait for up to {RequestBodyReader.WaitTimeout}, and then fail with 503",
            Test = "MemoryLimitTests.Batches_from_many_clients_succeed_within_the_memory_limit",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Values in the response to one batch get",
            Bound = "{BatchLimiter.MaxReadBytes:bytes}, or less in a small container",
            WhenFull = "The other keys get the error `response_full`",
            Test = "RestBatchTests.A_batch_get_returns_errors_for_values_that_do_not_fit_the_response",
        },
        new()
        {
            Resource = "Responses to REST batches and scans that a client has not read",
            Bound = "They count towards the memory for batch requests",
            Time = "{TransferTimeout.GracePeriod}, plus 1 s for each {TransferTimeout.MinBytesPerSecond:bytes}; "
                + "{MemoryBudget.StallTimeout} for each {BatchReservation.MinProgressBytes:bytes} while other "
                + "requests wait for the memory",
            WhenFull = "The connection is closed",
            Test = "StreamingResponseTests.A_stalled_JSON_response_is_aborted_when_another_request_needs_its_memory",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Fields in a form or query string",
            Bound = "{FormParser.MaxFields}",
            WhenFull = "The request fails with 413",
            Test = "SpringcacheTests.A_form_with_too_many_fields_is_rejected",
        },
        new()
        {
            Resource = "Requests that follow a request of ambiguous length on the same connection",
            Bound = "None, to prevent request smuggling",
            WhenFull = "The connection is closed",
            Test = "SmugglingTests.A_request_smuggled_inside_another_is_never_executed",
        },
        new()
        {
            Resource = "Pings triggered by `/setpeer`",
            Bound = "One at a time for each member",
            Time = "{LinkProber.PingTimeout}",
            WhenFull = "Waiting requests share the next ping",
            Test = "PingTests.Concurrent_callers_share_pings_to_the_same_member",
        },
        new()
        {
            Resource = "Length of a line in the interactive shell",
            Bound = "{ShellTerminal.MaxLineLength} characters of input; "
                + "{ShellText.MaxDisplayedBytes:bytes} of a value are "
                + "displayed",
            WhenFull = "The input line is rejected",
            Test = "ShellInterpreterTests.An_overlong_line_is_refused_instead_of_being_partly_executed",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Total size of all request bodies in flight",
            Bound = "A quarter of the working memory, or `--max-body` if that is larger. Bodies of up to "
                + "{RequestBodyReader.AlwaysAcceptedBytes:bytes} are always accepted",
            WhenFull = "Further requests wait for up to {RequestBodyReader.WaitTimeout}, and then fail with 503",
            Shown = ["clients.bodyBytes"],
            Test = "RequestBodyReaderTests.A_body_waits_for_free_budget_and_gets_status_503_on_timeout",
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
            Test = "StreamingResponseTests.A_client_that_reads_a_value_too_slowly_is_disconnected",
        },
        new()
        {
            Resource = "Concurrent responses from `/metrics`, the dashboard's state and the dashboard's analysis",
            Bound = "{ReportLimiter.MaxConcurrentReports} of each",
            Time = "{ReportLimiter.SendTimeout}, after which the request is aborted",
            WhenFull = "Further requests fail with 503",
            Test = "MetricsTests.Unread_scrape_responses_are_limited_in_number_and_time_out",
        },
        new()
        {
            Topic = LimitTopic.Cluster,
            Resource = "Time series of one metric",
            Bound = "{MetricFamily.MaxSeries}",
            WhenFull = "New series are not recorded until a scrape has dropped the series that did not change",
            Test = "MetricsTests.The_number_of_series_is_bounded_and_old_series_are_evicted",
        },
        new()
        {
            Resource = "Hot keys on the dashboard",
            Bound = "{DashboardReports.MaxHotKeys} keys, and {HotKeyReport.MaxKeyLength:bytes} of each key",
            WhenFull = "Further keys are omitted, and longer keys are truncated",
            Test = "DashboardTests.Reports_on_unusual_keys_stay_small_and_reveal_no_values",
        },
        new()
        {
            Resource = "Log messages that remote connections can trigger",
            Bound = "One message of each kind every {RateLimitedLoggerProvider.Interval}",
            WhenFull = "Further messages are suppressed, and their count is logged",
            Test = "RateLimitedLoggerProviderTests.A_flood_of_similar_messages_becomes_one_line_a_minute_with_a_count",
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
            Test = "OverloadTests.Under_overload_loads_succeed_at_capacity_and_the_rest_fail_early",
        },
        new()
        {
            Resource = "Keys whose reloads back off separately after a failure",
            Bound = "{OriginHealth.MaxFailingKeys} for each group",
            Time = "{OriginHealth.FailureLifetime} after the last failure",
            WhenFull = "Further keys share one backoff",
            Test = "FailingOriginTests.Failing_keys_beyond_the_tracking_limit_share_one_backoff",
        },
        new()
        {
            Resource = "Keys of one batch that the caller loads concurrently because their owners have no loader",
            Bound = "{LeasedLoader.MaxConcurrentKeys}",
            Time = "{--request-timeout}",
            WhenFull = "Further keys wait until a load completes",
            Test = "LeasedLoaderTests.A_large_batch_loads_at_most_256_keys_at_a_time",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Queued background refreshes",
            Bound = "{ReadThroughLoader.MaxQueuedRefreshes} for each group",
            WhenFull = "The refresh is skipped, and a later read starts it",
            Test = "RetainedBufferTests.Refreshes_beyond_the_queue_limit_are_skipped",
        },
        new()
        {
            Resource = "Values that the server has loaded from HTTP or file origins, until their callers have them",
            Bound = "Two thirds of the heap limit",
            Time = "The group's `load-timeout`",
            WhenFull = "Further loads wait",
            Test = "MemoryLimitTests.Large_loads_for_many_clients_succeed_within_the_memory_limit",
        },
        new()
        {
            Resource = "Threads that run a group's loader",
            Bound = "Twice the group's `max-concurrent-loads`",
            Time = "{LoaderTaskScheduler.IdleTimeout} while idle",
            WhenFull = "Further loads wait in a queue",
            Test = "BlockingLoaderTests.Hundreds_of_blocking_loaders_do_not_starve_the_thread_pool",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Redirects that one load from an HTTP origin follows",
            Bound = "{HttpLoader.MaxRedirects}, all within the origin",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "HttpLoaderTests.A_redirect_loop_fails_after_five_redirects",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Size of a response from an origin",
            Bound = "`max-value-size` ({ConfiguredGroup.DefaultMaxValueBytes:bytes})",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "HttpLoaderTests.An_endless_response_body_fails_the_load_at_the_size_limit",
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
            Test = "SqlLoaderTests.Concurrent_loads_share_the_limited_connection_pool_of_the_group",
        },
        new()
        {
            Resource = "Running SQL queries",
            Bound = "One for each database connection",
            Time = "The group's `load-timeout`; {SqliteLoader.LockTimeoutSeconds} s to acquire a SQLite lock",
            WhenFull = "The query is cancelled in the database, and a connection that does not respond is closed",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.Cancelling_a_load_also_cancels_the_query_on_the_database_server",
        },
        new()
        {
            Resource = "Rows returned by a SQL query",
            Bound = "The database sends at most {SqlLoader.MaxRows}",
            Time = "The group's `load-timeout`",
            WhenFull = "The load fails if there is a second row",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlLoaderTests.A_query_with_endless_rows_fails_at_the_second_row",
        },
        new()
        {
            Topic = LimitTopic.Loads,
            Resource = "Size of a value returned by a SQL query",
            Bound = "`max-value-size` ({ConfiguredGroup.DefaultMaxValueBytes:bytes})",
            WhenFull = "The load fails",
            Shown = ["groups.*.localLoadErrors"],
            Test = "SqlGroupTests.Nodes_load_from_a_database_that_starts_late_and_reject_oversized_values",
        },
    ];
}
