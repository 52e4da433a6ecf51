using System.Net.Sockets;
using Grpc.Core;
using Pinyon.Messages;
using Pinyon.Server.Grpc;
using Pinyon.Stress.Tests.Routes;
using StackExchange.Redis;

namespace Pinyon.Stress.Tests;

/// <summary>The kind of error with which a call has ended, whichever API reports it.</summary>
internal enum Failure
{
    Unexplained,

    /// <summary>The caller has cancelled this call.</summary>
    Cancelled,

    /// <summary>The test has thrown an exception for one of the call's keys.</summary>
    Injected,

    /// <summary>The key's owner did not answer in time, or got a write too late to apply it.</summary>
    TimedOut,

    /// <summary>The connection to the key's owner broke.</summary>
    OwnerUnreachable,

    /// <summary>A write got no reply, because of a timeout or a broken connection.</summary>
    OutcomeUnknown,

    /// <summary>A node could not get the memory for a large value, or start a load, in time.</summary>
    Busy,

    /// <summary>A client's connection to its server broke.</summary>
    ConnectionLost,
}

internal static class Failures
{
    public static Failure Classify(Exception error, Call call) => error switch
    {
        OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled }
            when call.Token.IsCancellationRequested => Failure.Cancelled,

        // The gRPC client can report its own abort of a cancelled call as Unavailable (grpc/grpc-dotnet#1214). An abort
        // by the server or the network has an inner exception, or is an HttpIOException.
        RpcException { Status.DebugException: IOException { InnerException: null } and not HttpIOException }
            when call.Token.IsCancellationRequested => Failure.Cancelled,

        // Cancelling also makes that client dispose the response, which it may be about to read.
        RpcException { Status.DebugException: ObjectDisposedException }
            when call.Token.IsCancellationRequested => Failure.Cancelled,
        InjectedException or CacheException { Failure: CacheFailure.LoadFailed }
            when call.Keys.Any(key => error.Message.Contains(InjectedException.Describe(key.Name))) => Failure.Injected,
        CacheException { Failure: CacheFailure.InvalidReply, InnerException: PeerException peer } => Classify(peer),
        PeerException peer => Classify(peer),
        CacheException failure => Classify(SnakeCase<CacheFailure>.Of(failure.Failure)),
        ErrorReplyException reply => Classify(reply.Code),
        RpcException rpc when rpc.Trailers.GetValue(GrpcErrorMapper.CodeTrailer) is { } code => Classify(code),
        RedisServerException or RESPite.RespException => ClassifyRedisError(error.Message), // the latter within MGET
        RedisConnectionException or HttpRequestException or SocketException => Failure.ConnectionLost,
        RpcException { Status.DebugException: not null } => Failure.ConnectionLost,
        _ => Failure.Unexplained,
    };

    // The stream of a large value fails with the exception of its connection.
    private static Failure Classify(PeerException error) => error.Failure is PeerFailure.Unreachable
        ? Failure.OwnerUnreachable
        : Classify(SnakeCase<PeerFailure>.Of(error.Failure));

    private static Failure Classify(string code) => code switch
    {
        "timed_out" or "not_applied_in_time" => Failure.TimedOut,
        "busy" => Failure.Busy,
        "owner_unreachable" => Failure.OwnerUnreachable,
        "outcome_unknown" => Failure.OutcomeUnknown,
        _ => Failure.Unexplained,
    };

    private static Failure ClassifyRedisError(string message)
    {
        if (message.Contains("is busy")) return Failure.Busy;
        if (message.Contains("request timeout") || message.Contains("deadline")) return Failure.TimedOut;
        return message.Contains("unreachable") ? Failure.OwnerUnreachable : Failure.Unexplained;
    }
}
