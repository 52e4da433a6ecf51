namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the connections of Redis clients.</summary>
internal static class RespConnectionRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Connections of Redis clients",
            Bound = "{--max-connections}, shared with HTTP and gRPC clients, which get {RespHost.ExtraConnections} "
                + "more. Idle connections stay open",
            Time = "The TLS handshake may take {StreamTransport.HandshakeTimeout}",
            WhenFull = "The oldest connection without a token is closed; if there is none, the new client gets `ERR "
                + "max number of clients reached`",
            Shown = ["resp.connectedClients", "resp.connectionsRejected"],
            Test = "RespLimitTests.Connections_over_the_limit_are_refused_until_one_closes",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Commands before authentication",
            Bound = "{CommandLimits.MaxUnauthenticatedArguments} arguments and "
                + "{CommandLimits.MaxUnauthenticatedBytes:bytes} for a command",
            Time = "The client must authenticate within {ConnectionWatchdog.AuthenticationTimeout}",
            WhenFull = "The client gets an error, and the connection is closed",
            Test = "RespLimitTests.Unauthenticated_clients_are_limited_and_cannot_lock_others_out",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Size of a Redis command",
            Bound = "{--max-body}, and one argument for each {RespOptions.BytesPerArgument} bytes of that limit; "
                + "{CommandParser.MaxInlineBytes:bytes} and {CommandParser.MaxInlineArguments} arguments for an inline "
                + "command; no nested arrays",
            WhenFull = "The client gets a protocol error, and the connection is closed",
            Test = "RespLimitTests.Malformed_or_oversized_input_gets_an_error_and_a_closed_connection",
        },
        new()
        {
            Resource = "A Redis command that has only partly arrived",
            Bound = "Memory for at most twice the bytes that have arrived, whatever length was announced",
            Time = "{ConnectionWatchdog.StallTimeout} without progress",
            WhenFull = "The client gets an error, and the connection is closed",
            Shown = ["resp.limitDisconnections"],
            Test = "RespLimitTests.A_stalled_sender_holds_memory_only_for_the_bytes_sent_and_times_out",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Buffer memory of all Redis clients",
            Bound = "A quarter of the working memory, at most {MemoryPlan.MaxRespBufferBytes:bytes}, plus one command "
                + "of the largest size. Buffers of up to {RespWriter.MaxOverdraftBytes:bytes} may use as much again",
            WhenFull = "Large commands wait, and large replies can fail with `OOM`. Clients that transfer less than "
                + "{ConnectionWatchdog.MinContendedBytes:bytes} in {ConnectionWatchdog.ContendedTimeout} are closed",
            Shown = ["resp.bufferBytes"],
            Test = "RespLimitTests.A_slow_sender_is_disconnected_when_another_command_needs_its_memory",
        },
        new()
        {
            Resource = "Unused buffers of Redis clients above {ByteBuffer.MaxUncountedBytes:bytes}, kept for reuse",
            Bound = "For each power of two, {ByteBuffer.MaxMediumArrays} up to {ByteBuffer.MaxMediumBytes:bytes}. "
                + "Larger ones are reused only until the next full garbage collection",
            WhenFull = "Further buffers are left to the garbage collector",
            Test = "RespWriterTests.The_pool_retains_only_a_few_buffers_after_a_burst",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "A Redis pipeline whose replies the client does not read",
            Bound = "About a third of the buffer memory each for commands and replies",
            WhenFull = "The node stops reading, and closes the connection after {ConnectionWatchdog.StallTimeout}",
            Test = "RespLimitTests.A_client_that_never_reads_uses_bounded_memory_and_is_disconnected",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Messages that one subscriber has not read",
            Bound = "A quarter of the buffer memory, at most {RespOptions.MaxDefaultPushBytes:bytes}",
            Time = "The subscriber may stall for {ConnectionWatchdog.StallTimeout}",
            WhenFull = "The connection is closed",
            Test = "RespLimitTests.A_subscriber_that_does_not_read_is_disconnected_at_its_output_limit",
        },
    ];
}
