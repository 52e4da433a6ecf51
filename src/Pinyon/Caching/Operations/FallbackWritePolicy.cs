using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Decides which writes this node may apply, in particular as the fallback node of an unreachable owner.
/// </summary>
internal static class FallbackWritePolicy
{
    // A caller sends a write to a fallback node when it cannot reach the owner. The problem may be at the caller, so
    // the fallback node pings the owner itself:
    //
    //   caller ── ✕ ── owner        The owner replies. Other nodes still write there, and accepting the write would
    //      └── fallback ──┘         give the key two owners, so the fallback node refuses.
    //
    //   caller ── ✕ ── owner        The owner does not reply. The fallback node takes the slot over and accepts the
    //      └── fallback ✕─┘         write. It hands the slot back when the owner returns (see SlotStateMachine).
    //
    // The fallback node's entries may be missing or old, so at first it refuses updates (see UpdateArbiter).

    /// <summary>
    /// Pings the owners and earlier fallback nodes of the request's slots, to find out whether they are really
    /// unreachable. Completes when this node has taken over the slots whose heir it is.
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
        if (!request.Items.All(item => view.IsServing(item.Key.Slot))) await view.Coordinator!.PublishAsync();
    }

    /// <summary>
    /// Starts pinging the owners and earlier fallback nodes of the keys that this node is about to load as a fallback
    /// node. Does not wait for the results.
    /// </summary>
    public static void StartProbingPredecessors(ClusterView view, PeerRequest request)
    {
        foreach (MemberLink link in GetLivePredecessors(view, request)) link.StartProbe();
    }

    /// <summary>
    /// Returns the refusals for a client's read at this fallback node if the owner is reachable, or else null.
    /// </summary>
    /// <remarks>
    /// A client that was frozen or interrupted, or has missed a restart, may count a healthy owner as down. A miss
    /// would then make it replace a session with an empty one.
    /// </remarks>
    public static async ValueTask<PeerResult[]?> FindReadRefusalsAsync(ViewPublisher views, PeerRequest request)
    {
        if (!request.Operation.IsForOwner() || request.Operation.NeedsTakeover()) return null;
        await Task.WhenAll(GetLivePredecessors(views.Current, request).Select(link => link.ProbeAsync()));
        ClusterView view = views.Current;
        return GetLivePredecessors(view, request).Count == 0
            ? null
            : Array.ConvertAll(request.Items, item => CreateRefusal(view, request, item.Key.Slot));
    }

    /// <summary>Answers another member's <see cref="PeerOperation.ProbeMembers"/> without awaiting the pings.</summary>
    public static PeerResult[] StartProbingMembers(ClusterView view, PeerRequest request)
    {
        foreach (string name in request.Items.Select(static item => item.Key.ToString()).Distinct())
        {
            if (view.FindLink(name) is { State: not LinkState.Down } link) link.StartProbe();
        }

        return [.. request.Items.Select(static _ => new PeerResult(PeerStatus.Ok))];
    }

    /// <summary>Returns the refusal or redirect for a write that this node does not apply.</summary>
    public static PeerResult CreateRefusal(ClusterView view, PeerRequest request, int slot)
    {
        // This node has gained the slot since the write was turned away, so the caller gets TryAgain.
        if (view.IsServing(slot)) return view.CreateRedirect(slot, header: default);

        int rank = request.Header.FallbackRank;
        bool reachesOwner = view.IsFallbackNode(slot, rank)
            && view.ChooseTarget(slot, out MemberLink? owner) < rank
            && view.GetPrecedingLinks(slot, rank).Contains(owner);
        return reachesOwner ? new PeerResult(PeerStatus.RejectedByFallback) : view.CreateRedirect(slot, request.Header);
    }

    private static HashSet<MemberLink> GetLivePredecessors(ClusterView view, PeerRequest request) => [.. request.Items
        .Where(item => request.Header.FallbackRank > 0 && !view.IsServing(item.Key.Slot))
        .SelectMany(item => view.GetPrecedingLinks(item.Key.Slot, request.Header.FallbackRank))
        .Where(link => link.State is not LinkState.Down)];
}
