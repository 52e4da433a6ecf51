using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// The destination of a request item: a known member, a member outside this node's view, or this node itself.
/// </summary>
/// <param name="Link">The link to a known member, or null if the target is an unknown member or this node.</param>
/// <param name="UnknownMember">
/// A member that a redirect named but that is not in this node's view; otherwise null.
/// </param>
/// <param name="IsRedirected">Whether the request follows a redirect.</param>
/// <param name="Rank">
/// The target's position in the slot's preference list: 0 for the owner, higher for a fallback node.
/// </param>
internal readonly record struct RequestTarget(
    MemberLink? Link, Member? UnknownMember = null, bool IsRedirected = false, int Rank = 0)
{
    /// <inheritdoc cref="ItemOutcome.Rank"/>
    public int OutcomeRank => IsRedirected || UnknownMember is not null ? -1 : Rank;

    /// <summary>
    /// Returns this target with <see cref="IsRedirected"/> set, unless the target is a fallback node or is down.
    /// </summary>
    public RequestTarget AsRedirected() =>
        this with { IsRedirected = Rank == 0 && Link is not { State: LinkState.Down } };

    /// <summary>
    /// If a redirect names a fallback node, returns this target with that node's position in the slot's preference list
    /// as its <see cref="Rank"/>. If the redirect names an owner, returns this target unchanged.
    /// </summary>
    public RequestTarget WithFallbackRank(in PeerResult moved) =>
        moved.Detail is FallbackRedirect { Rank: > 0 and <= ClusterView.MaxFallbackNodes } redirect
            ? this with { IsRedirected = false, Rank = redirect.Rank }
            : this;

    public bool IsLocal => Link is null && UnknownMember is null;
}
