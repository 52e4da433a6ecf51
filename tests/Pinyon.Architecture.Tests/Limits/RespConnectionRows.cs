namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the connections of Redis clients.</summary>
internal static class RespConnectionRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Connections of Redis clients",
            Bound = "{--max-connections}, shared with HTTP and gRPC clients, which get {RespHost.ExtraConnections} "
                + "more. An idle connection holds no buffer and is never closed",
            Time = "{StreamTransport.HandshakeTimeout} for the TLS handshake",
            WhenFull = "The oldest connection without a token is closed; if there is none, the new client gets `ERR "
                + "max number of clients reached`",
            Shown = ["resp.connectedClients", "resp.connectionsRejected"],
            Test = "RespLimitTests.Connections_BeyondTheLimit_AreRefusedUntilOneCloses",
        },
        new()
        {
            Resource = "Redis clients that have not sent a token, with `--tokens`",
            Bound = "{CommandLimits.MaxUnauthenticatedArguments} arguments and "
                + "{CommandLimits.MaxUnauthenticatedBytes:bytes} for a command",
            Time = "{ConnectionWatchdog.AuthenticationTimeout}",
            WhenFull = "The client gets an error, and the connection is closed",
            Test = "RespLimitTests.Clients_WithoutAToken_AreLimitedAndLockNobodyOut",
        },
        new()
        {
            Resource = "Size of a Redis command",
            Bound = "{--max-body}, and one argument for each {RespOptions.BytesPerArgument} bytes of that limit; "
                + "{CommandParser.MaxInlineBytes:bytes} and {CommandParser.MaxInlineArguments} arguments for an inline "
                + "command; no nested arrays",
            WhenFull = "The client gets a protocol error, and the connection is closed",
            Test = "RespLimitTests.Input_MalformedOrTooLarge_GetsAnErrorAndIsClosed",
        },
        new()
        {
            Resource = "A Redis command that has only partly arrived",
            Bound = "Memory for at most twice the bytes that have arrived, whatever length was announced",
            Time = "{ConnectionWatchdog.StallTimeout} without progress",
            WhenFull = "The client gets an error, and the connection is closed",
            Shown = ["resp.limitDisconnections"],
            Test = "RespLimitTests.Sender_ThatStalls_HoldsOnlyWhatItSentAndTimesOut",
        },
        new()
        {
            Resource = "Buffers of Redis clients above {ByteBuffer.MaxUncountedBytes:bytes}, and all buffers of a "
                + "client that is not reading",
            Bound = "A quarter of the [working memory](../operate/sizing.md), at most {MemoryPlan.MaxRespBufferBytes:bytes}, plus "
                + "one command of the largest size, plus as much again for buffers of at most "
                + "{RespWriter.MaxOverdraftBytes:bytes}",
            Time = "While memory is short, {ConnectionWatchdog.ContendedTimeout} for each "
                + "{ConnectionWatchdog.MinContendedBytes:bytes} that the client transfers",
            WhenFull = "Large commands wait, large replies can fail with `OOM`, and slow clients that hold memory are "
                + "closed, starting with the one that has not read for the longest time",
            Shown = ["resp.bufferBytes"],
            Test = "RespLimitTests.SlowSenders_ThatHoldTheBudget_LoseItToAWaitingCommand",
        },
        new()
        {
            Resource = "Unused buffers of Redis clients above {ByteBuffer.MaxUncountedBytes:bytes}, kept for reuse",
            Bound = "For each power of two, {ByteBuffer.MaxMediumArrays} up to {ByteBuffer.MaxMediumBytes:bytes}. Larger "
                + "ones are reused only until the next full garbage collection",
            WhenFull = "Further buffers are left to the garbage collector",
            Test = "RespWriterTests.Buffers_AfterABurst_AreMostlyNotRetained",
        },
        new()
        {
            Resource = "A Redis pipeline whose replies the client does not read",
            Bound = "About a third of the buffers of Redis clients for its commands, and as much for its replies",
            Time = "{ConnectionWatchdog.StallTimeout} without progress",
            WhenFull = "The node stops reading, and then closes the connection",
            Test = "RespLimitTests.Pipeline_WhoseRepliesAreNeverRead_IsBoundedAndClosed",
        },
        new()
        {
            Resource = "Published messages and invalidations that wait for one Redis client",
            Bound = "A quarter of the buffers of Redis clients, at most {RespOptions.MaxDefaultPushBytes:bytes}",
            Time = "{ConnectionWatchdog.StallTimeout} without progress",
            WhenFull = "The connection is closed",
            Test = "RespLimitTests.Subscriber_ThatDoesNotRead_IsClosedAtItsLimit",
        },
    ];
}
