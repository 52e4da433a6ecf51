using Pinyon.Cluster;
using Pinyon.Peers;

namespace Pinyon.Groups.Owned;

/// <summary>Decides what this node may write in place of a slot's owner (R6).</summary>
internal static class StandIn
{
    // A caller asks a stand-in when it cannot reach the owner. That may be the caller's own trouble, so the stand-in
    // asks the owner itself:
    //
    //   caller ── ✕ ── owner        It answers: others still write there, and two members would have the key at
    //      └── stand-in ──┘         once. The stand-in refuses.
    //
    //   caller ── ✕ ── owner        It does not: the stand-in writes, and the owner learns of it as soon as it can be
    //      └── stand-in ✕─┘         reached.
    //
    // A condition or an update needs the entry, which a stand-in may not have, or not in its last state. That is
    // refused in any case.
    //
    // What a stand-in that leaves has written would end with it. So it names the next one, if there is one, and the
    // request to that one is final: the members before are known to be down.

    /// <summary>Finds out which of the members before this node are down, if that is not known.</summary>
    public static async ValueTask AskBeforeAsync(ClusterView view, PeerRequest request)
    {
        HashSet<MemberLink> unknown = NotDownBefore(view, request);

        // A node that has just started has no clock but its own, which may be behind the entry's version (R2).
        if (!view.Links.Any(static link => link.State is LinkState.Open))
        {
            unknown.UnionWith(view.Links.Where(static link => link.State is not LinkState.Down));
        }

        if (unknown.Count > 0) await Task.WhenAll(unknown.Select(link => link.AnswersAsync()));
    }

    /// <summary>The same for a load, which does not wait. If this node noticed the loss only seconds later, it would
    /// hide what it has loaded before (<see cref="IViewObserver.Outdated"/>).</summary>
    public static void PingBefore(ClusterView view, PeerRequest request)
    {
        foreach (MemberLink link in NotDownBefore(view, request)) _ = link.AnswersAsync();
    }

    /// <param name="view">The view by which this node answers.</param>
    /// <param name="request">The write.</param>
    /// <param name="place">The item of it.</param>
    /// <param name="refused">The answer, if it is refused.</param>
    public static bool IsRefused(ClusterView view, PeerRequest request, int place, out PeerResult refused)
    {
        PeerItem item = request.Items[place];
        int slot = item.Key.Slot;
        bool isRefused = request.Header.StandIn > 0 && !view.IsMine(slot)
            && (request.Operation.DependsOnEntry(item)
                || (!request.Header.Final && view.LinksBefore(slot).Any(link => link.State is not LinkState.Down)));
        refused = isRefused ? new PeerResult(PeerStatus.Refused) : default;
        return isRefused;
    }

    /// <summary>Names the next stand-in for a write that this node, which leaves, could accept.</summary>
    /// <param name="view">The view by which this node answers.</param>
    /// <param name="request">The write.</param>
    /// <param name="slot">The slot of one of its items.</param>
    /// <param name="moved">The answer, if there is a next one.</param>
    public static bool TryNameNext(ClusterView view, PeerRequest request, int slot, out PeerResult moved)
    {
        moved = default;
        int own = request.Header.StandIn;
        if (own == 0 || request.Operation is PeerOperation.Deliver || view.IsMine(slot)) return false;
        for (int rank = own + 1; rank <= ClusterView.MostStandIns && rank < view.Members.Length; rank++)
        {
            if (view.LinkAt(slot, rank) is not { CanTake: true } next) continue;
            _ = next.AnswersAsync();   // so that it is not named again if it is lost too
            moved = new PeerResult(PeerStatus.Moved, Flags: (uint)rank | PeerResult.FinalStandIn, Owner: next.Member);
            return true;
        }

        return false;
    }

    private static HashSet<MemberLink> NotDownBefore(ClusterView view, PeerRequest request) => [.. request.Items
        .Where(item => view.StandsIn(item.Key.Slot, request.Header.StandIn))
        .SelectMany(item => view.LinksBefore(item.Key.Slot))
        .Where(link => link.State is not LinkState.Down)];
}
