using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>A gossip message that is ready to be sent, with its receiver.</summary>
/// <param name="To">The receiver.</param>
/// <param name="Message">The message to send.</param>
/// <param name="UseNewConnection">
/// True to send over a new connection, because the existing one may have broken without an error.
/// </param>
internal readonly record struct OutgoingGossip(GossipPeer To, GossipMessage Message, bool UseNewConnection = false);
