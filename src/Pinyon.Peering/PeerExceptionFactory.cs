using System.Net.Sockets;
using Pinyon.Messages;

namespace Pinyon.Peering;

/// <summary>
/// Creates <see cref="PeerException"/> instances whose messages include the member's name and address.
/// </summary>
internal static class PeerExceptionFactory
{
    /// <summary>Creates the exception for a failed request to a member.</summary>
    /// <param name="failure">The category of the failure.</param>
    /// <param name="member">The member that the request was addressed to.</param>
    /// <param name="reason">A lowercase phrase that is appended to the message, or empty for no details.</param>
    /// <param name="inner">The underlying transport error, if any.</param>
    /// <param name="wasNeverSent">Whether the member has certainly not received the request.</param>
    /// <param name="isReplyFailure">
    /// Whether receiving the reply failed, so that the member may have executed the request.
    /// </param>
    public static PeerException Create(
        PeerFailure failure,
        Member member,
        string reason,
        Exception? inner = null,
        bool wasNeverSent = false,
        bool isReplyFailure = false)
    {
        string description = failure switch
        {
            PeerFailure.Unreachable => "is unreachable",
            PeerFailure.TimedOut => "did not reply within the request timeout",
            PeerFailure.Busy => "is busy, or this node is overloaded",
            PeerFailure.TooLarge => "cannot exchange a message of this size",
            _ => "did not send a valid reply",
        };
        string suffix = reason.Length == 0 ? "" : $": {reason}";
        return new PeerException(failure, $"{member.Name} ({member.ConnectAddress}) {description}{suffix}", inner)
        {
            WasNeverSent = wasNeverSent,
            IsReplyFailure = isReplyFailure,
            IsForwarded = member.ForwardedAddress is not null,
        };
    }

    /// <summary>Creates the exception for a request or reply that its receiver could not decode.</summary>
    public static PeerException CreateUndecodable(Member member, string reason) =>
        new(PeerFailure.InvalidMessage, Create(PeerFailure.InvalidMessage, member, reason).Message)
        {
            IsUndecodable = true,
        };

    /// <summary>Describes a connection error as a lowercase phrase that can be appended to an error message.</summary>
    public static string Describe(Exception exception)
    {
        // A TLS stream wraps a socket error in an exception that only says "see inner exception".
        if (exception is IOException && exception.GetBaseException() is SocketException cause) exception = cause;

        if (exception is SocketException { SocketErrorCode: SocketError.TryAgain })
        {
            return "the host name does not resolve";
        }

        // Windows has a long sentence for this most common error.
        if (exception is SocketException { SocketErrorCode: SocketError.ConnectionRefused })
        {
            return "connection refused";
        }

        // For a socket error, use the standard text of its error code instead of the exception's message. That message
        // may include the member's address, which the caller already puts in its own message.
        string description = exception is SocketException socket
            ? new SocketException((int)socket.SocketErrorCode).Message.TrimEnd('.')
            : exception.Message;
        return description.Length > 1 && char.IsLower(description[1])
            ? char.ToLowerInvariant(description[0]) + description[1..]
            : description;
    }
}
