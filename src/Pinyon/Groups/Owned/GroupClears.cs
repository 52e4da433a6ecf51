using Pinyon.Cluster;
using Pinyon.Cluster.Floors;
using Pinyon.Cluster.Slots;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>Hides many entries of a group at once, by floors; a sweep returns their memory.</summary>
/// <remarks>
/// What is hidden was cleared, here or at another member, has a tag that was removed, or is in a slot that another
/// member has now.
/// </remarks>
/// <param name="group">The group's name.</param>
/// <param name="floors">Its floors.</param>
/// <param name="flights">Its loads under way; null if it has no loader.</param>
/// <param name="copies">Its hot copies; null if it has none.</param>
/// <param name="replicas">How many members keep an entry besides its owner.</param>
/// <param name="node">This node.</param>
internal sealed class GroupClears(
    string group,
    EntryFloors floors,
    FlightTable? flights,
    GroupCopies? copies,
    int replicas,
    NodeContext node)
    : IViewObserver, IFloorSource
{
    // The floor is always first: it hides what a flight keeps that lands before it is detached.

    /// <summary>What this node had of a slot when it gave it away has versions up to these. What is above was written
    /// in place of the next holder, and may not be there yet (R6).</summary>
    private readonly List<(SlotSet Slots, ulong Version)> _given = [];

    /// <summary>Those of them that this node has held: their next holder has all that was here.</summary>
    private SlotSet _brought = SlotSet.Empty;

    private readonly Lock _hiding = new();

    /// <summary>What is to be hidden when no write for a holder waits in these slots any more.</summary>
    private (SlotSet Slots, ulong Version) _deferred = (SlotSet.Empty, 0);

    /// <summary>The loads under way at callers.</summary>
    public required LoadRights Rights { get; init; }

    string IFloorSource.Name => group;

    IEnumerable<PeerFloors> IFloorSource.Floors
    {
        get
        {
            // A member that owns nothing may have little memory. What it had to merge must not hide others' entries.
            (ulong all, ulong otherTags) = (floors.Group, node.Self is { Weight: 0 } ? 0 : floors.OtherTags);
            KeyValuePair<ulong, ulong>[] tags = floors.ToArray();
            return tags.Length > 0
                ? tags.Chunk(PeerFloors.MaxTags).Select(part => new PeerFloors(group, all, otherTags, part))
                : all > 0 || otherTags > 0 ? [new PeerFloors(group, all, otherTags, [])] : [];
        }
    }

    /// <summary>Clears the group, or what has a tag.</summary>
    /// <param name="item">Without a key: the whole group; else its key is a tag.</param>
    /// <param name="notAfter">A floor that can only be raised beyond it is late, and stays (R5).</param>
    public PeerResult Apply(in PeerItem item, ulong notAfter)
    {
        ulong version = node.Clock.Next();
        if (version > notAfter) return new PeerResult(PeerStatus.Late, Version: version);

        if (item.State is { } highest)
        {
            // The floor that the others have: this node has the same one, and issues above it from now on. One that is
            // more than a day ahead is not believed.
            node.Clock.Observe(highest.Version);
            ulong believed = Believed(highest.Version);
            if (believed > 0) node.Clock.Next(believed);
            version = believed > 0 ? believed : version;
        }

        if (item.Key.IsNone) floors.RaiseGroup(version);
        else floors.RaiseTag(item.Key.Bytes.Span, version);
        flights?.DetachAll();
        return new PeerResult(PeerStatus.Stored, Version: version);
    }

    /// <summary>Clears what this node has missed: at once, or when the copies that others hold have ended.</summary>
    void IFloorSource.Raise(PeerFloors missed) => _ = RaiseAsync(missed);

    // Like a write, it ends the copies first (R4): otherwise a key could be loaded anew here while others still read
    // the copy of what was cleared.
    private async Task RaiseAsync(PeerFloors missed)
    {
        (ulong all, ulong otherTags) = (Believed(missed.All), Believed(missed.OtherTags));
        KeyValuePair<ulong, ulong>[] tags = [.. missed.Tags.Where(floor => Believed(floor.Value) > 0)];
        node.Clock.Next(tags.Select(floor => floor.Value).Append(Math.Max(all, otherTags)).Max());
        if (!floors.IsBelow(all, otherTags, tags)) return;
        using CopyWrite ending = copies is null ? default : await copies.Revoker.BeginAllAsync();
        floors.Raise(all, otherTags, tags);
        flights?.DetachAll();
    }

    // What is left of a slot that this node gave away, or kept once, must not be found behind what is brought now. What
    // it has because it stood in for a lost owner stays, and so do the loads that it has begun (R6); and what a member
    // that leaves is bringing already. A replica is no leftover either: its owner may have been killed. A spare is
    // one, unless a member before this node is lost.
    void IViewObserver.Changing(ClusterView before, ClusterView after)
    {
        SlotSet kept = after.Kept(replicas);
        SlotSet needed = after.Mine | (SpareOf(before) & kept)
            .Where(slot => before.Follows(slot, static link => link is { State: LinkState.Down, IsLeaving: false }));
        SlotSet returning = before.States.In(SlotState.Given) & after.States.In(SlotState.Awaited);
        Drop(before, (returning - before.Replicated(replicas))
            | before.NotBroughtBack(kept - before.Kept(replicas) - after.Owned - needed)
            | (SpareOf(before) - SpareOf(after) - needed));
        Detach((after.Owned - before.Owned - before.Mine)
            .Where(slot => before.Follows(slot, static link => link.State is not LinkState.Down)));
    }

    void IViewObserver.Changed(ClusterView before, ClusterView after)
    {
        SlotSet given = after.States.In(SlotState.Given) - before.States.In(SlotState.Given);
        ulong now = node.Clock.Next();
        Forget(given);
        if (!given.IsEmpty) _given.Add((given, now));
        _brought = (_brought - given) | (given & before.Mine);
        Forget(after.Replicated(replicas));   // what is above that version there is a replica's, and goes with the rest
        Detach(before.Mine - after.Mine);
        Drop(before, before.Kept(replicas) - after.Kept(replicas) - SpareOf(after));
    }

    private SlotSet SpareOf(ClusterView view) =>
        replicas == 0 || view.States.Spare.IsEmpty ? SlotSet.Empty : view.States.Spare - view.Kept(replicas);

    // What was written or loaded in the member's place a moment ago may be on its way to it, or be needed again at
    // once, because others lost it before this node did.
    void IViewObserver.Outdated(ClusterView view, MemberLink link)
    {
        // One that leaves has brought what it had; and one may be down again before it had all that was written here.
        if (link.IsLeaving || !link.Missed.IsSettled) return;
        SlotSet slots = view.OwnedBy(link) - view.Kept(replicas) - SpareOf(view);
        Hide(view, slots, HybridClock.Subtract(node.Clock.Now, LinkPing.SettlingTime));
    }

    private void Drop(ClusterView view, SlotSet slots)
    {
        if (slots.IsEmpty) return;
        ulong now = node.Clock.Next();
        SlotSet others = slots;
        foreach ((SlotSet given, ulong version) in _given)
        {
            floors.RaiseSlots(slots & given & _brought, version);
            Hide(view, (slots & given) - _brought, version);
            others -= given;
        }

        Hide(view, others, now);
        Forget(slots);
        Detach(slots);
    }

    // Keeps entries that a backlog has yet to send to a holder, since it stores only keys. Tick hides them later.
    private void Hide(ClusterView view, SlotSet slots, ulong version)
    {
        if (slots.IsEmpty) return;
        var waiting = WaitingIn(view).OrderBy(static each => each.Since);
        lock (_hiding)
        {
            foreach ((SlotSet forHolder, ulong since) in waiting.Where(each => each.Since <= version))
            {
                floors.RaiseSlots(slots & forHolder, since - 1);
                _deferred = (_deferred.Slots | (slots & forHolder), Math.Max(_deferred.Version, version));
                slots -= forHolder;
            }

            floors.RaiseSlots(slots, version);
        }
    }

    /// <summary>Hides what had to stay for a backlog that is settled now.</summary>
    public void Tick(ViewPublisher views)
    {
        lock (_hiding)
        {
            if (_deferred.Slots.IsEmpty || views.IsChanging) return;
            ClusterView view = views.Current;
            SlotSet forHolder = WaitingIn(view).Aggregate(SlotSet.Empty, static (all, each) => all | each.Slots);
            SlotSet left = view.NotBroughtBack(_deferred.Slots - view.Kept(replicas) - SpareOf(view));
            floors.RaiseSlots(left - forHolder, _deferred.Version);
            _deferred.Slots = left & forHolder;
        }
    }

    // Reads each backlog twice, because a write can move from one to another during the first read.
    private static IEnumerable<(SlotSet Slots, ulong Since)> WaitingIn(ClusterView view) =>
        view.Links.Concat(view.Links).Select(static link => link.Missed.ForHolder);

    private void Forget(SlotSet slots)
    {
        for (int i = _given.Count - 1; i >= 0 && !slots.IsEmpty; i--)
        {
            _given[i] = (_given[i].Slots - slots, _given[i].Version);
            if (_given[i].Slots.IsEmpty) _given.RemoveAt(i);
        }
    }

    // A caller that joined such a flight later could get a value older than a write at the slot's other owner.
    private void Detach(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        flights?.DetachWhere(key => slots.Contains(key.Slot));
        Rights.EndWhere(key => slots.Contains(key.Slot));
    }

    private ulong Believed(ulong version) => node.Clock.IsCredible(version) ? version : 0;
}
