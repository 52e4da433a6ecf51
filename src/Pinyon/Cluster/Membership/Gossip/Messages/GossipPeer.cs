namespace Pinyon.Membership.Gossip.Messages;

/// <summary>Identifies the sender or receiver of a gossip message.</summary>
/// <param name="Address">The address of the node's peer port.</param>
/// <param name="Name">The node's name. Empty for a seed, of which only the address is known.</param>
/// <param name="RunId">The run ID of the node's process, or 0 if unknown.</param>
internal readonly record struct GossipPeer(HostPort Address, string Name = "", ulong RunId = 0)
{
    public static GossipPeer FromMember(Member member) => new(member.Address, member.Name, member.RunId);
}
