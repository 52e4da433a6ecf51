using System.Net.Sockets;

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
    /// Whether the connection has timed out: the peer is unresponsive, or answers only on a new connection because a
    /// NAT or firewall has dropped this one.
    /// </summary>
    public bool IsSilent =>
        IsUnresponsive || InnerException is SocketException { SocketErrorCode: SocketError.TimedOut };

    /// <summary>
    /// Whether the connection was refused. Nothing listens at the peer's address, or another node does, so the peer's
    /// process has exited and cannot apply any request that was sent earlier.
    /// </summary>
    public bool IsConnectionRefused => !IsForwarded
        && InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused } or ForeignNodeException;

    /// <summary>Whether this node has failed to allocate memory, which says nothing about the peer.</summary>
    public bool IsOutOfMemory => InnerException is OutOfMemoryException;

    /// <summary>Whether the connection went to a port forward, which can end while the peer keeps running.</summary>
    public bool IsForwarded { get; init; }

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

    /// <summary>Whether the peer could not decode the request, or this node the reply.</summary>
    public bool IsUndecodable { get; init; }
}

/// <summary>The reason why a request to another member produced no valid reply.</summary>
internal enum PeerFailure : byte
{
    /// <summary>The connection could not be established, or broke before the whole reply had arrived.</summary>
    Unreachable,

    /// <summary>No reply arrived within the request's timeout.</summary>
    TimedOut,

    /// <summary>
    /// The request exceeded this node's or the member's message size limit, or the reply exceeded the member's limit. A
    /// reply that exceeds this node's limit is reported as <see cref="InvalidMessage"/> instead.
    /// </summary>
    TooLarge,

    /// <summary>
    /// A message was malformed, the member speaks another protocol version, or the member failed while handling the
    /// request.
    /// </summary>
    InvalidMessage,

    /// <summary>
    /// The request failed because of overload: too many requests are queued for the peer, one of the two nodes timed
    /// out waiting for memory in its message budget, or this node's heap is full. The request had no effect, unless
    /// <see cref="PeerException.IsReplyFailure"/> is set.
    /// </summary>
    Busy,
}
