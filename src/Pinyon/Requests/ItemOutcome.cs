using Pinyon.Cluster;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// The outcome for one item of a request: either the result from the member that served the item, or an error.
/// </summary>
internal readonly record struct ItemOutcome(PeerResult Result, CacheException? Error = null)
{
    /// <summary>
    /// The position of the contacted member in the slot's preference list: 0 for the owner, and 1 or more for a
    /// fallback node. It is -1 if this node did not choose the member itself, but followed a redirect to it.
    /// </summary>
    public int Rank { get; init; }

    /// <summary>
    /// The link on which the request failed. Null if a reply arrived, or if the request went to a member that is not in
    /// this node's view.
    /// </summary>
    public MemberLink? FailedLink { get; init; }

    /// <summary>Returns whether this is a successful read that a fallback node served instead of the owner.</summary>
    public bool IsFallbackRead(PeerOperation operation) => Rank > 0 && Error is null && operation.IsRead();

    /// <summary>
    /// Whether the item should be considered for a retry at another member, because the contacted member was
    /// unreachable or was a fallback node that refused the write.
    /// </summary>
    public bool NeedsFailover =>
        ((Rank >= 0 || FailedLink is not null) && Error is { Failure: CacheFailure.OwnerUnreachable }) || IsRefused;

    /// <summary>
    /// Returns whether the target of a redirect was unreachable and the item is safe to resend, because it is a read or
    /// was never sent.
    /// </summary>
    public bool IsRedirectTargetUnreachable(bool isRead) => Rank < 0
        && Error is { Failure: CacheFailure.OwnerUnreachable, InnerException: PeerException exception }
        && (isRead || exception.WasNeverSent);

    /// <summary>Whether a fallback node refused to apply the write on behalf of the owner.</summary>
    public bool IsRefused => Error is null && Result.Status is PeerStatus.RejectedByFallback;

    /// <summary>
    /// Whether the request failed because the member stopped responding, as opposed to a broken connection.
    /// </summary>
    public bool WasUnresponsive => Error is { InnerException: PeerException { IsUnresponsive: true } };

    /// <summary>
    /// Whether the member became unreachable after the item was sent, so that the member may have applied the write or
    /// may still apply it.
    /// </summary>
    public bool MayBeApplied => NeedsFailover && Error is { InnerException: not PeerException { WasNeverSent: true } };
}
