using System.Globalization;
using System.Net.Sockets;
using Grpc.Core;
using Pinyon.Membership;
using Pinyon.Messages;

namespace Pinyon.Peering.Bulk;

/// <summary>Converts between <see cref="PeerException"/> and gRPC status codes.</summary>
internal static class BulkStatusMapper
{
    /// <summary>
    /// The name of the gRPC trailer that gives a retry delay in milliseconds (gRPC proposal A6). The status
    /// RESOURCE_EXHAUSTED means "busy" if it has this trailer, and "message too large" if it does not.
    /// </summary>
    private const string RetryPushbackTrailer = "grpc-retry-pushback-ms";

    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(100);

    public static RpcException ToStatus(PeerException exception) => exception.Failure switch
    {
        PeerFailure.Busy => new RpcException(new Status(StatusCode.ResourceExhausted, exception.Message), new Metadata
        {
            { RetryPushbackTrailer, RetryAfter.TotalMilliseconds.ToString(CultureInfo.InvariantCulture) },
        }),
        PeerFailure.TooLarge => new RpcException(new Status(StatusCode.ResourceExhausted, exception.Message)),
        PeerFailure.TimedOut => new RpcException(new Status(StatusCode.DeadlineExceeded, exception.Message)),
        PeerFailure.InvalidMessage => new RpcException(new Status(StatusCode.InvalidArgument, exception.Message)),
        _ => new RpcException(new Status(StatusCode.Internal, exception.Message)),
    };

    /// <summary>
    /// Converts a gRPC error to a <see cref="PeerException"/>. The error was either sent by the member or created
    /// locally for a failed connection.
    /// </summary>
    public static PeerException FromStatus(RpcException status, TimeSpan connectTimeout) =>
        new(Classify(status), Describe(status, connectTimeout), status) { WasNeverSent = WasNeverSent(status) };

    private static PeerFailure Classify(RpcException status) => status.StatusCode switch
    {
        StatusCode.DeadlineExceeded => PeerFailure.TimedOut,

        // Report the member as unreachable if gRPC created the status from a local transport error, such as a reset
        // stream, because the reply is then lost. Exclude the status UNKNOWN: it indicates a server that was reached
        // but does not speak HTTP/2.
        not StatusCode.Unknown when status.Status.DebugException is not (null or RpcException) =>
            PeerFailure.Unreachable,
        StatusCode.Unavailable => PeerFailure.Unreachable,
        StatusCode.ResourceExhausted =>
            status.Trailers.Get(RetryPushbackTrailer) is null ? PeerFailure.TooLarge : PeerFailure.Busy,
        _ => PeerFailure.InvalidMessage,
    };

    /// <summary>
    /// Returns whether the call failed before a connection was established, so that the member has certainly not
    /// received the request.
    /// </summary>
    private static bool WasNeverSent(RpcException status)
    {
        bool isUnsent = IsConnectTimeout(status);
        for (Exception? exception = status.Status.DebugException;
            exception is not null;
            exception = exception.InnerException)
        {
            isUnsent |= exception is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                || (exception as HttpRequestException)?.HttpRequestError
                    is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError;
        }

        return isUnsent;
    }

    /// <summary>Returns a readable description of a gRPC error, avoiding exception type names where possible.</summary>
    private static string Describe(RpcException status, TimeSpan connectTimeout)
    {
        if (IsConnectTimeout(status)) return $"no connection within {connectTimeout.TotalSeconds:0.###} s";
        if (IsKeepAliveTimeout(status)) return PeerExceptionFactory.StalledTransferReason;
        if (FindInnerException<ForeignNodeException>(status.Status.DebugException) is { } foreign)
        {
            return foreign.Message;
        }

        return FindInnerException<SocketException>(status.Status.DebugException) is { } socket
            ? PeerExceptionFactory.Describe(socket)
            : status.Status.Detail;
    }

    /// <summary>
    /// Returns whether the call failed because connecting timed out. SocketsHttpHandler reports that as a cancellation
    /// with an inner <see cref="TimeoutException"/>.
    /// </summary>
    private static bool IsConnectTimeout(RpcException status) =>
        FindInnerException<TimeoutException>(status.Status.DebugException) is not null;

    /// <summary>
    /// Returns whether the member did not answer an HTTP/2 keep-alive ping. SocketsHttpHandler reports that as a
    /// protocol error, which only its message distinguishes from other protocol errors.
    /// </summary>
    private static bool IsKeepAliveTimeout(RpcException status) =>
        FindInnerException<HttpProtocolException>(status.Status.DebugException) is { } error
        && error.Message.Contains("ping", StringComparison.OrdinalIgnoreCase);

    private static T? FindInnerException<T>(Exception? exception)
        where T : Exception
    {
        while (exception is not (null or T)) exception = exception.InnerException;
        return (T?)exception;
    }
}
