namespace Pinyon.Membership.Gossip.Messages;

/// <summary>The type of a gossip message. Messages of every type can carry rumors.</summary>
internal enum GossipMessageType : byte
{
    /// <summary>A message that only spreads rumors and needs no reply.</summary>
    Rumors = 1,

    /// <summary>A liveness probe, to which the receiver replies with an <see cref="Ack"/>.</summary>
    Ping = 2,

    /// <summary>Confirms that the member named in <see cref="GossipMessage.Subject"/> replied to a ping.</summary>
    Ack = 3,

    /// <summary>
    /// Asks the receiver to ping the member named in <see cref="GossipMessage.Subject"/> on the sender's behalf.
    /// </summary>
    PingRequest = 4,

    /// <summary>
    /// The reply to a <see cref="PingRequest"/> whose target did not respond. It shows that the relaying member itself
    /// is reachable.
    /// </summary>
    Nack = 5,

    /// <summary>Requests the receiver's member table, unless the checksums of both tables are equal.</summary>
    Pull = 6,

    /// <summary>Carries the sender's member table, or one chunk of it.</summary>
    Push = 7,

    /// <summary>
    /// Carries the last chunk of the sender's member table, and requests the receiver's table in return.
    /// </summary>
    PushPull = 8,

    /// <summary>
    /// Answers a request from another cluster with the sender's <see cref="JoinFacts"/>. The receiver replies with a
    /// <see cref="Join"/> or an <see cref="IntroductionReply"/>.
    /// </summary>
    Introduction = 9,

    /// <summary>
    /// Carries the <see cref="JoinFacts"/> of a sender that does not join the receiver's cluster now. The receiver
    /// replies with a <see cref="Join"/> or a <see cref="Refusal"/>, unless it is still deciding.
    /// </summary>
    IntroductionReply = 10,

    /// <summary>A <see cref="Pull"/> from a sender that has decided to merge its cluster with the receiver's.</summary>
    Join = 11,

    /// <summary>Reports that the two clusters stay separate.</summary>
    Refusal = 12,
}
