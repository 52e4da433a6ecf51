using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// The log messages of <see cref="GossipMembership"/>. Joins and departures of members are logged by the node instead.
/// </summary>
internal static partial class GossipLog
{
    [LoggerMessage(30, LogLevel.Warning,
        "Dropped or partly ignored gossip messages: {Count}, the last one because {Reason}. Membership changes may "
        + "be missed. Check that all nodes have compatible Pinyon versions and synchronized clocks.")]
    public static partial void MessagesDropped(ILogger logger, long count, string reason);

    [LoggerMessage(31, LogLevel.Warning,
        "No member replied at the seed addresses {Seeds}: {Reason}. This node keeps trying to join. "
        + "Until it joins, it does not see writes and removals made on other nodes. Check that the seeds are running "
        + "and reachable.")]
    public static partial void NoSeedReplied(ILogger logger, string seeds, string reason);

    [LoggerMessage(32, LogLevel.Error, "Exceptions in the gossip timer: {Count}. Gossip continues.")]
    public static partial void GossipFailed(ILogger logger, long count, Exception exception);

    [LoggerMessage(33, LogLevel.Critical, "Gossip found another node with the same name as this node. {Conflict}")]
    public static partial void NameConflict(ILogger logger, string conflict);

    /// <summary>Returns the probable reason why no seed replied, as a phrase for a log message.</summary>
    /// <param name="failure">
    /// The exception from sending to a seed, or null if all messages were delivered but none was answered.
    /// </param>
    public static string DescribeSeedFailure(Exception? failure) => failure switch
    {
        null => "those nodes use a member list instead of gossip",
        SocketException { SocketErrorCode: SocketError.TryAgain } => "the host name does not resolve",
        SocketException { SocketErrorCode: SocketError.ConnectionRefused } => "Connection refused",
        // Use the standard text of the socket error code, because the exception's own message may repeat the address
        // that the log message already contains.
        SocketException socket => new SocketException((int)socket.SocketErrorCode).Message,
        OperationCanceledException => "the connection timed out",
        PeerCertificateException or ForeignNodeException => failure.Message,
        _ => "the remote side closed the connection; check that the address has the peer port, not the HTTP port, "
            + "and that all members have the same secret",
    };
}
