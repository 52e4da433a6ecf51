using System.Net.Sockets;
using Pinyon.Membership;

namespace Pinyon.Messages;

/// <summary>Thrown when a request to another cluster member fails without a valid reply.</summary>
/// <param name="failure">The category of the failure.</param>
/// <param name="message">A description of what was attempted and why it failed.</param>
/// <param name="inner">The underlying transport error, if any.</param>
internal sealed class PeerException(PeerFailure failure, string message, Exception? inner = null)
    : IOException(message, inner)
{
    public PeerFailure Failure { get; } = failure;

    /// <summary>Whether the peer failed to respond in time to a connection attempt or a keep-alive ping.</summary>
    public bool IsUnresponsive => InnerException is TimeoutException;

    /// <summary>
    /// Whether the connection was refused. Nothing listens at the peer's address, or another node does, so the peer's
    /// process has exited and cannot apply any request that was sent earlier.
    /// </summary>
    public bool IsConnectionRefused =>
        InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused } or ForeignNodeException;

    /// <summary>
    /// Whether the failure is only a broken connection. That does not prove that the peer is down; an attempt to
    /// reconnect decides it.
    /// </summary>
    public bool IsBrokenConnection => Failure is PeerFailure.Unreachable && !IsUnresponsive && !IsConnectionRefused;

    /// <summary>
    /// Whether the peer has certainly not received the whole request, for example because no connection was open.
    /// </summary>
    public bool WasNeverSent { get; init; }

    /// <summary>
    /// How long sending a large request took. The peer may apply the write up to this much later than its deadline.
    /// </summary>
    public TimeSpan UploadTime { get; init; }

    /// <summary>Whether the peer has replied, but is still starting and has not joined the cluster.</summary>
    public bool IsStarting { get; init; }

    /// <summary>
    /// Whether the request was sent and the failure occurred while receiving the reply. The peer may have executed the
    /// request.
    /// </summary>
    public bool IsReplyFailure { get; init; }
}
