using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging;

namespace Pinyon.Membership.Gossip;

/// <summary>What a <see cref="GossipMembership"/> logs; the node itself logs the changes of its members.</summary>
internal static partial class GossipLog
{
    [LoggerMessage(30, LogLevel.Warning,
        "{Count} messages of gossip were dropped or cut, the last one since {Reason}.")]
    public static partial void Dropped(ILogger logger, long count, string reason);

    [LoggerMessage(31, LogLevel.Warning,
        "No member answers at {Seeds}: {Reason}. This node goes on alone, and keeps trying. Until it finds others, it "
        + "does not see their writes and removals.")]
    public static partial void Alone(ILogger logger, string seeds, string reason);

    [LoggerMessage(34, LogLevel.Warning,
        "The node at {Address} is in another cluster than '{Cluster}'. This node goes on alone, and keeps trying: give "
        + "both the same name of the cluster (--cluster), or this one other addresses to join.")]
    public static partial void Refused(ILogger logger, string address, string cluster);

    [LoggerMessage(32, LogLevel.Error, "Gossip failed {Count} times, and goes on.")]
    public static partial void Failed(ILogger logger, long count, Exception fault);

    [LoggerMessage(33, LogLevel.Critical, "{Conflict}")]
    public static partial void NameTaken(ILogger logger, string conflict);

    /// <summary>Why no other node answered, as far as this one can tell: the end of a sentence.</summary>
    /// <param name="failure">Why a message could not be sent; null: all were read, and none was answered.</param>
    public static string Describe(Exception? failure) => failure switch
    {
        null => "the nodes there do not gossip, they have a list of members",
        SocketException { SocketErrorCode: SocketError.TryAgain } => "the host name does not resolve",
        SocketException socket => new SocketException((int)socket.SocketErrorCode).Message,   // without the address
        OperationCanceledException => "it is silent there",
        AuthenticationException { Message: ['i', 't', ..] } => failure.Message,   // ours; the others are of TLS itself
        _ => "connections are closed there; check that it is the port of members, not of HTTP, and that all members "
            + "have the same secret",
    };
}
