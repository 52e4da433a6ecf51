namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the gRPC port.</summary>
internal static class GrpcRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Connections to the gRPC port",
            Bound = "They count as client connections. A connection is idle unless the node is executing one of its "
                + "calls",
            Time = "{GrpcEndpoint.PrefaceTimeout} to start HTTP/2, {ServerHost.IdleTimeout} without a call",
            WhenFull = "The connection that has been idle longest is closed",
            Shown = ["clients.connections"],
            Test = "GrpcLimitTests.A_connection_over_the_limit_evicts_the_oldest_idle_connection",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Concurrent gRPC calls",
            Bound = "200 to 10,000, depending on the working memory; on one connection, half of that "
                + "and at most {Http2CallLimiter.MaxCallsPerConnection}",
            Time = "A request must start within {TransferTimeout.GracePeriod}, and a reflection call may last "
                + "{GrpcFrontEnd.ReflectionTimeout}",
            WhenFull = "The call that has waited longest is reset; if none is waiting, the new call fails with "
                + "`UNAVAILABLE`",
            Test = "GrpcLimitTests.Stalled_calls_are_evicted_at_the_call_limit_and_block_no_other_client",
        },
        new()
        {
            Resource = "gRPC calls that a client resets before it has sent any data",
            Bound = "{RapidResetGuard.MaxExcessResets} more than the connection's completed calls",
            WhenFull = "The connection is closed",
            Test = "GrpcLimitTests.A_client_that_only_opens_and_resets_calls_is_disconnected",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Size of a gRPC request",
            Bound = "{GrpcMethod.MaxMessageBytes:bytes} for a message, or {GrpcMethod.MaxAnonymousMessageBytes:bytes} "
                + "for health checks and reflection; {GrpcFrontEnd.MaxMetadataBytes:bytes} of metadata; {--max-body} "
                + "in {GrpcRequestReader.MaxUploadMessages} messages for an upload",
            WhenFull = "The call fails with `RESOURCE_EXHAUSTED`",
            Test = "GrpcInputTests.A_request_over_a_size_limit_fails_with_ResourceExhausted",
        },
        new()
        {
            Resource = "Memory of gRPC requests",
            Bound = "Shared with the request bodies and batches of HTTP clients",
            Time = "{TransferTimeout.GracePeriod}, plus 1 s for each {TransferTimeout.MinBytesPerSecond:bytes} "
                + "received; {MemoryBudget.StallTimeout} without progress while other requests wait for the memory",
            WhenFull = "Further large requests wait for up to {RequestBodyReader.WaitTimeout}, and then fail with "
                + "`UNAVAILABLE`",
            Shown = ["clients.bodyBytes"],
            Test = "GrpcLimitTests.A_stalled_upload_times_out_and_releases_its_memory",
        },
        new()
        {
            Resource = "gRPC responses that a client has not read",
            Bound = "{GrpcMethod.MaxMessageBytes:bytes} for a message, which shares the memory of batches if it is "
                + "large; {CacheService.DownloadChunkBytes:bytes} for a download",
            Time = "{TransferTimeout.GracePeriod}, plus 1 s for each {TransferTimeout.MinBytesPerSecond:bytes}; "
                + "{MemoryBudget.StallTimeout} for each {BatchReservation.MinProgressBytes:bytes} while other "
                + "requests wait for the memory",
            WhenFull = "The call is reset",
            Test = "GrpcLimitTests.An_unread_response_loses_its_memory_to_a_waiting_call",
        },
        new()
        {
            Resource = "The rest of a refused gRPC upload, which the node discards before it sends the status",
            Bound = "The upload still counts as a call of its connection",
            Time = "{TransferTimeout.GracePeriod}",
            WhenFull = "The status is sent at once",
            Test = "GrpcLimitTests.A_refused_upload_that_never_finishes_gets_its_status_at_the_timeout",
        },
        new()
        {
            Resource = "gRPC calls on one connection to the peer port, which counts as a peer connection",
            Bound = "One",
            WhenFull = "A second call closes the connection",
            Shown = ["node.peerPort.grpcConnections"],
            Test = "GrpcTunnelTests.A_second_call_on_a_tunnel_connection_closes_the_connection",
        },
        new()
        {
            Resource = "Buffers at each end of a gRPC call between members",
            Bound = "{ChunkStream.MaxQueuedChunks} queued chunks of {ChunkStream.MaxChunkBytes:bytes} in each "
                + "direction, and an HTTP/2 window: that of a peer connection at the accepting member, and up to 16 MB "
                + "(the default of .NET) at the connecting member",
            WhenFull = "The sender waits. A larger chunk closes the connection",
            Test = "GrpcTunnelTests.An_oversized_chunk_ends_the_tunnel_call",
        },
        new()
        {
            Resource = "Connections to the peer port whose gRPC call has ended",
            Bound = "{TunnelListener.MaxLingering}",
            Time = "{TunnelListener.LingerTimeout}",
            WhenFull = "The connection is closed at once",
            Test = "GrpcTunnelTests.A_connection_whose_call_has_ended_is_closed_at_the_linger_timeout",
        },
    ];
}
