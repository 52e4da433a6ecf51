using Pinyon.Cluster;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>
/// Decides which writes this node may accept as the fallback node for a slot whose owner is unreachable.
/// </summary>
internal static class FallbackWritePolicy
{
    // A caller sends a write to a fallback node when it cannot reach the owner. The problem may be at the caller, so
    // the fallback node pings the owner itself:
    //
    //   caller ── ✕ ── owner        The owner replies. Other nodes still write there, and accepting the write would
    //      └── fallback ──┘         give the key two owners, so the fallback node refuses.
    //
    //   caller ── ✕ ── owner        The owner does not reply. The fallback node accepts the write, and sends it to
    //      └── fallback ✕─┘         the owner as a hint once the owner is reachable.
    //
    // A conditional write or an update is evaluated on the fallback node's own entry, which may be missing or old.
    // Its result then reaches the owner and the replicas like any other write.
    //
    // A fallback node that is leaving would lose the writes that it accepts, so it redirects them to the next fallback
    // node, if there is one. That node accepts them without pinging the earlier members again.

    /// <summary>
    /// Pings the owners and earlier fallback nodes of the request's slots, to find out whether they are really
    /// unreachable, and waits for the results. Members that are already marked as down are skipped.
    /// </summary>
    public static async ValueTask ProbePredecessorsAsync(ClusterView view, PeerRequest request)
    {
        HashSet<MemberLink> toProbe = GetLivePredecessors(view, request);

        // If this node is not in contact with any member yet, ping them all, because their replies advance its hybrid
        // logical clock. A node that has just started could otherwise give the write a lower version than the entry
        // has.
        if (!view.Links.Any(static link => link.State is LinkState.Open))
        {
            toProbe.UnionWith(view.Links.Where(static link => link.State is not LinkState.Down));
        }

        if (toProbe.Count > 0) await Task.WhenAll(toProbe.Select(link => link.ProbeAsync()));
    }

    /// <summary>
    /// Starts pinging the owners and earlier fallback nodes of the keys that this node is about to load as a fallback
    /// node. Does not wait for the results.
    /// </summary>
    /// <remarks>
    /// When this node marks a member as down, it discards the entries that it stored for that member earlier (see
    /// <see cref="IViewObserver.OnFallbackEntriesStale"/>). Detecting the failure now keeps the new entries from being
    /// discarded too.
    /// </remarks>
    public static void StartProbingPredecessors(ClusterView view, PeerRequest request)
    {
        foreach (MemberLink link in GetLivePredecessors(view, request)) link.StartProbe();
    }

    /// <summary>Answers another member's <see cref="PeerOperation.ProbeMembers"/> without awaiting the pings.</summary>
    public static PeerResult[] StartProbingMembers(ClusterView view, PeerRequest request)
    {
        foreach (string name in request.Items.Select(static item => item.Key.ToString()).Distinct())
        {
            if (view.FindLink(name) is { State: not LinkState.Down } link) link.StartProbe();
        }

        return [.. request.Items.Select(static _ => new PeerResult(PeerStatus.Found))];
    }

    /// <summary>
    /// Returns the refusal or redirect for a write that this node must not accept as a fallback node, or else null.
    /// </summary>
    /// <param name="view">The current cluster view.</param>
    /// <param name="request">The write request.</param>
    /// <param name="index">The index of the item to check.</param>
    /// <param name="isLeaving">Whether this node is leaving the cluster.</param>
    public static PeerResult? FindRefusal(ClusterView view, PeerRequest request, int index, bool isLeaving)
    {
        int slot = request.Items[index].Key.Slot;
        bool isFallbackWrite = request.Header.FallbackRank > 0 && !view.IsServing(slot);
        if (!isFallbackWrite) return null;

        if (!request.Header.IsFinal && view.AnyPrecedingLink(slot, static link => link.State is not LinkState.Down))
        {
            return new PeerResult(PeerStatus.RejectedByFallback);
        }

        return isLeaving && TryRedirectToNextFallback(view, request, slot, out PeerResult moved) ? moved : null;
    }

    /// <summary>Redirects a fallback write to the next available fallback node, because this node is leaving.</summary>
    /// <param name="view">The current cluster view.</param>
    /// <param name="request">The write request.</param>
    /// <param name="slot">The slot of the item to redirect.</param>
    /// <param name="moved">The redirect result, if another fallback node is available.</param>
    private static bool TryRedirectToNextFallback(ClusterView view, PeerRequest request, int slot, out PeerResult moved)
    {
        moved = default;
        int ownRank = request.Header.FallbackRank;
        if (request.Operation is PeerOperation.SetWithLoadLease) return false;
        for (int rank = ownRank + 1; rank <= ClusterView.MaxFallbackNodes && rank < view.Members.Length; rank++)
        {
            if (view.GetLinkAtRank(slot, rank) is not { CanAcceptSlots: true } next) continue;
            // Ping the next fallback node in the background, so that later writes are not redirected to it if it is
            // down too.
            next.StartProbe();
            var redirect = new FallbackRedirect(rank, IsFinal: true);
            moved = new PeerResult(PeerStatus.Moved, Owner: next.Member) { Detail = redirect };
            return true;
        }

        return false;
    }

    private static HashSet<MemberLink> GetLivePredecessors(ClusterView view, PeerRequest request) => [.. request.Items
        .Where(item => view.IsFallbackNode(item.Key.Slot, request.Header.FallbackRank))
        .SelectMany(item => view.GetPrecedingLinks(item.Key.Slot))
        .Where(link => link.State is not LinkState.Down)];
}
