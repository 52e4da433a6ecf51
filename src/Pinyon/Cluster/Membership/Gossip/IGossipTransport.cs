using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>Sends the messages of a <see cref="GossipMembership"/> to other nodes.</summary>
internal interface IGossipTransport
{
    /// <summary>Sends one gossip message, without waiting for a reply.</summary>
    /// <param name="to">
    /// The receiver. If its host name resolves to several addresses, the message may be sent to all of them.
    /// </param>
    /// <param name="message">The encoded message.</param>
    /// <param name="useNewConnection">True to open a new connection instead of reusing an existing one.</param>
    /// <param name="cancellationToken">A token that cancels the send.</param>
    /// <exception cref="Exception">The message could not be sent.</exception>
    Task SendAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, bool useNewConnection, CancellationToken cancellationToken);
}
