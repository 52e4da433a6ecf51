using Pinyon.Cluster;
using Pinyon.Peers;

namespace Pinyon.Groups.Calls;

/// <summary>What became of one item: its owner's result, or why there is none.</summary>
internal readonly record struct Answer(PeerResult Result, CacheException? Error = null)
{
    /// <summary>
    /// The place in the order of the item's slot of the member that was asked: 0 = its owner; -1 = another member has
    /// named it, so this node's view says nothing of it.
    /// </summary>
    public int Rank { get; init; }

    /// <summary>The link by which no answer came; null if one came, or a stranger was asked.</summary>
    public MemberLink? Link { get; init; }

    /// <summary>Whether it was read at a member that stands in for the owner.</summary>
    public bool IsStandInRead(PeerOperation operation) => Rank > 0 && Error is null && operation.IsRead();

    /// <summary>Whether another member may have the answer: this one is lost, or it refused (R6).</summary>
    public bool IsLost =>
        ((Rank >= 0 || Link is not null) && Error is { Failure: CacheFailure.OwnerUnreachable }) || IsRefused;

    /// <summary>Whether another member named the one that was asked, and that one is lost and has done nothing.
    /// </summary>
    public bool IsNamedLost(bool isRead) => Rank < 0
        && Error is { Failure: CacheFailure.OwnerUnreachable, InnerException: PeerException fault }
        && (isRead || fault.WasNeverSent);

    /// <summary>The member stands in for the owner, and must not do it in its place.</summary>
    public bool IsRefused => Error is null && Result.Status is PeerStatus.Refused;

    /// <summary>The member was given up because it was silent; else its connection broke.</summary>
    public bool WasSilent => Error is { InnerException: PeerException { IsSilence: true } };

    /// <summary>The member was lost after the item was sent, so it may still do what it was asked.</summary>
    public bool MayBeApplied => IsLost && Error is { InnerException: not PeerException { WasNeverSent: true } };
}
