namespace Pinyon.Membership.Gossip.Messages;

/// <summary>
/// The facts about the sender of a gossip message from which the receiver decides whether their clusters merge. Every
/// message has <see cref="HasJoined"/>, <see cref="IsFounder"/> and <see cref="IsProvisional"/>; only introductions
/// have the others.
/// </summary>
[Flags]
internal enum JoinFacts : byte
{
    None = 0,

    /// <summary>The sender has found its cluster, and no longer joins any cluster that answers at a seed.</summary>
    HasJoined = 1,

    /// <summary>The sender has no seed other than itself.</summary>
    IsFounder = 2,

    /// <summary>The receiver runs at one of the sender's seed addresses.</summary>
    HasReceiverAsSeed = 4,

    /// <summary>The sender's cluster has or had a member with the receiver's name.</summary>
    KnowsReceiverName = 8,

    /// <summary>The sender's cluster has or had a member at the receiver's address.</summary>
    KnowsReceiverAddress = 16,

    /// <summary>
    /// Each of the receiver's seeds is a seed of the sender too, or an address at which the sender's cluster has or had
    /// a member.
    /// </summary>
    KnowsReceiverSeeds = 32,

    /// <summary>
    /// The sender's cluster was formed recently by new nodes alone, so the cluster that they were meant to join may be
    /// running at a seed that has not answered. A node that does not know this flag ignores it, and never sends it.
    /// </summary>
    IsProvisional = 64,
}
