using Microsoft.Extensions.Logging;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>Log messages of the server side of peer connections.</summary>
internal static partial class PeerConnectionLog
{
    [LoggerMessage(1, LogLevel.Warning,
        "This node closed a connection that a member or client had opened to its peer port: {Reason}")]
    public static partial void ConnectionClosed(ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Error, "This node failed to handle a {Operation} request from another member.")]
    public static partial void HandlerFailed(ILogger logger, PeerOperation operation, Exception exception);

    [LoggerMessage(5, LogLevel.Warning,
        "This node did not acknowledge a {Operation} request from another member: {Reason} "
        + "Check that this node has enough processor time and memory.")]
    public static partial void OutcomeUnknown(ILogger logger, PeerOperation operation, string reason);
}
