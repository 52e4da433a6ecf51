using System.Net.Sockets;
using Pinyon.Peers;

namespace Pinyon.Peering;

/// <summary>Makes the exceptions of failed requests, with a message that names the member.</summary>
internal static class PeerFailureText
{
    /// <param name="failure">Which kind.</param>
    /// <param name="member">The member that was asked.</param>
    /// <param name="reason">Why, as the end of a sentence; empty = the kind says it all.</param>
    /// <param name="inner">The transport's own error.</param>
    /// <param name="wasNeverSent">The member has certainly not seen the request.</param>
    /// <param name="wasOfReply">The request may have been carried out, and its reply could not be taken.</param>
    public static PeerException Make(
        PeerFailure failure,
        Member member,
        string reason,
        Exception? inner = null,
        bool wasNeverSent = false,
        bool wasOfReply = false)
    {
        string words = failure switch
        {
            PeerFailure.Unreachable => "is unreachable",
            PeerFailure.TimedOut => "did not answer within the time of the request",
            PeerFailure.Busy => "is busy, or this node is",
            PeerFailure.TooLarge => "exchanges no message of this size",
            _ => "gave no usable answer",
        };
        string end = reason.Length == 0 ? "" : $": {reason}";
        return new PeerException(failure, $"{member.Name} ({member.Address}) {words}{end}", inner)
        {
            WasNeverSent = wasNeverSent,
            WasOfReply = wasOfReply,
        };
    }

    public static PeerException WrongCount(Member member, int results, int items) =>
        Make(PeerFailure.Broken, member, $"it sent {results} results for {items} items");

    /// <summary>Says why a connection failed, as the end of a sentence.</summary>
    public static string Describe(Exception fault)
    {
        if (fault is SocketException { SocketErrorCode: SocketError.TryAgain }) return "the host name does not resolve";

        // The code's own text: that of the exception may add the address, which the sentence has already.
        string words = fault is SocketException socket
            ? new SocketException((int)socket.SocketErrorCode).Message
            : fault.Message;
        return words.Length > 1 && char.IsLower(words[1]) ? char.ToLowerInvariant(words[0]) + words[1..] : words;
    }
}
