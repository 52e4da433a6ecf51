using Pinyon.Cluster;
using Pinyon.Peers;

namespace Pinyon.Groups.Calls;

/// <summary>Where an item of a request is sent: the link to a member, a stranger, or this node itself.</summary>
/// <param name="Link">The link; null for strangers and for this node.</param>
/// <param name="Stranger">A member that a peer named and this node's view does not know.</param>
/// <param name="Final">Another member has named it: it answers whatever it believes (R1).</param>
/// <param name="Rank">Its place in the slot's order: 0 is the owner, and all others stand in for it (R6).</param>
internal readonly record struct OwnerTarget(
    MemberLink? Link, Member? Stranger = null, bool Final = false, int Rank = 0)
{
    /// <inheritdoc cref="Answer.Rank"/>
    public int RankAsked => Final || Stranger is not null ? -1 : Rank;

    /// <summary>The same for the last time, unless it stands in for another one or is down.</summary>
    public OwnerTarget AsFinal() => this with { Final = Rank == 0 && Link is not { State: LinkState.Down } };

    /// <summary>The same as a stand-in, if the member that has named it says that it is one.</summary>
    /// <param name="flags">Of the answer that has named it.</param>
    public OwnerTarget InPlace(uint flags) =>
        (flags & ~PeerResult.FinalStandIn) is > 0 and <= ClusterView.MostStandIns and var rank
            ? this with { Final = flags != rank, Rank = (int)rank }
            : this;

    public bool IsHere => Link is null && Stranger is null;
}
