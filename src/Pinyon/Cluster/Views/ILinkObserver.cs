using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>
/// Receives notifications when the state of a <see cref="MemberLink"/> changes. The methods run on the thread that
/// detected the change, and must not block or throw.
/// </summary>
internal interface ILinkObserver
{
    /// <summary>Called when a member replies for the first time, or replies again after it was unreachable.</summary>
    /// <param name="link">The link to the member.</param>
    /// <param name="hello">The member's handshake message, with its run ID, clock and protocol versions.</param>
    void OnLinkOpened(MemberLink link, PeerHello hello);

    /// <summary>Called when a member becomes unreachable.</summary>
    void OnLinkDown(MemberLink link, PeerException reason);

    /// <summary>Called once when <see cref="MemberLink.HasExited"/> becomes true for a member that is down.</summary>
    /// <remarks>
    /// An exit ends what would otherwise wait for a timeout: the member's renewed load leases, its uncommitted
    /// transactions, the reservation of its updates, and its place in the count of a node that is cut off. Read leases,
    /// prepared removals and leases of a fixed duration keep their timeouts, and so does everything that a client node
    /// or a silent member holds.
    /// </remarks>
    void OnMemberExited(MemberLink link)
    {
    }
}
