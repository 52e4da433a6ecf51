namespace Pinyon.Messages;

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
    /// The request failed because of overload. Either too many requests are queued for the peer, or one of the two
    /// nodes timed out waiting for memory in its message budget. The request had no effect, unless
    /// <see cref="PeerException.IsReplyFailure"/> is set.
    /// </summary>
    Busy,
}
