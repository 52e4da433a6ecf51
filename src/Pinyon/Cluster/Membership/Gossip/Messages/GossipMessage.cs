namespace Pinyon.Membership.Gossip.Messages;

/// <summary>A message of the gossip protocol. <see cref="GossipCodec"/> defines its wire format.</summary>
internal sealed record GossipMessage(GossipMessageType Kind)
{
    /// <summary>The node that sent the message.</summary>
    public GossipPeer From { get; init; }

    /// <summary>The ID of the sender's cluster, which tells apart clusters that have the same name.</summary>
    public ulong ClusterId { get; init; }

    public JoinFacts Facts { get; init; }

    /// <summary>In an introduction, the sorted hashes of the sender's configured seeds.</summary>
    public IReadOnlyList<uint> SeedHashes { get; init; } = [];

    /// <summary>
    /// The checksum of the live members in the sender's member table, or 0 if the sender knows none yet.
    /// </summary>
    public ulong TableChecksum { get; init; }

    /// <summary>
    /// The sequence number that matches an ack or nack to its ping. The sender of the ping chooses it. In a pull that
    /// is sent to a seed, and in the introduction that answers it, the seed's position in the seed list, from 1.
    /// </summary>
    public uint Sequence { get; init; }

    /// <summary>The name of the member that is the target of the probe, in a ping request, ack or nack.</summary>
    public string Subject { get; init; } = "";

    public IReadOnlyList<Rumor> Rumors { get; init; } = [];
}
