using Microsoft.Extensions.Logging;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>Log messages of the server side of peer connections.</summary>
internal static partial class PeerConnectionLog
{
    [LoggerMessage(1, LogLevel.Warning,
        "This node closed a connection that another member had opened to its peer port: {Reason}")]
    public static partial void ConnectionClosed(ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Error, "This node failed to handle a {Operation} request from another member.")]
    public static partial void HandlerFailed(ILogger logger, PeerOperation operation, Exception exception);

    [LoggerMessage(7, LogLevel.Warning,
        "The thread pool is blocked, so this node cannot transfer large values. Other members serve its keys until the "
        + "pool runs again. Look for application code that blocks thread pool threads, such as Task.Wait.")]
    public static partial void ThreadPoolBlocked(ILogger logger);

    [LoggerMessage(8, LogLevel.Information, "The thread pool runs again, and this node serves its keys again.")]
    public static partial void ThreadPoolRecovered(ILogger logger);
}
