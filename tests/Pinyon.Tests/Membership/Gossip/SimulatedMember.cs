using Pinyon.Membership.Gossip;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>A process of a <see cref="GossipWorld"/>.</summary>
internal sealed class SimulatedMember(Member self, GossipNode node)
{
    public Member Self => self;

    public HostPort Address => self.Address;

    public GossipNode Node => node;

    public bool IsRunning { get; set; } = true;

    public bool IsLeaving { get; set; }

    /// <summary>The actions that are queued while the process is frozen, or null if it is running.</summary>
    public List<Action>? Frozen { get; set; }

    /// <summary>How far its clock is ahead.</summary>
    public long Ahead { get; set; }

    public long Clock(long now) => now + Ahead;

    /// <summary>Returns this member's view of another member's state, or null if that member is unknown.</summary>
    public MemberState? StateOf(string name) =>
        node.Members.FirstOrDefault(rumor => rumor.Name == name)?.State;

    public override string ToString() => self.Name;
}
