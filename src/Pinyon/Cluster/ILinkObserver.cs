using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Cluster;

/// <summary>Learns when links open and go down. Called by the thread that noticed; must not block or throw.</summary>
internal interface ILinkObserver
{
    /// <summary>The first answer of a new link, or of one that was down.</summary>
    /// <param name="link">The link.</param>
    /// <param name="hello">What the member says of itself: which start of it this is, and its protocol versions (R2).
    /// </param>
    void Opened(MemberLink link, PeerHello hello);

    /// <summary>The member cannot be reached any more.</summary>
    void Down(MemberLink link, PeerException reason);

    /// <summary>The member has all of its backlog, but lacks writes for which that had no room.</summary>
    void Behind(MemberLink link)
    {
    }

    /// <summary>The member is back for a while, and has what was written in its place.</summary>
    void Settled(MemberLink link)
    {
    }
}
