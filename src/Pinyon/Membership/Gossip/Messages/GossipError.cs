namespace Pinyon.Membership.Gossip.Messages;

/// <summary>The reason why a received gossip message was rejected in whole or in part.</summary>
internal enum GossipError
{
    /// <summary>The message is valid.</summary>
    None,

    /// <summary>The bytes are not a well-formed gossip message.</summary>
    Malformed,

    /// <summary>The sender supports no gossip protocol version that this node supports.</summary>
    UnsupportedVersion,

    /// <summary>
    /// The message contains rumors whose incarnation numbers are more than a day ahead of this node's clock. Those
    /// rumors are ignored, and the rest of the message is processed.
    /// </summary>
    IncarnationTooHigh,
}
