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

/// <summary>
/// Invalidates many entries of a group at once by raising invalidation watermarks. <see cref="EntrySweep"/> frees their
/// memory later.
/// </summary>
/// <remarks>
/// Entries are invalidated when the group is cleared on any member, when one of their tags is removed, or when this
/// node is no longer responsible for their slot.
/// </remarks>
/// <param name="group">The group's name.</param>
/// <param name="floors">The group's invalidation watermarks.</param>
/// <param name="flights">The group's loads in progress, or null if the group has no loader.</param>
/// <param name="copies">The group's near cache, or null if near caching is disabled.</param>
/// <param name="replicas">The number of replicas per entry, not counting the owner.</param>
/// <param name="node">The node's shared clocks and identity.</param>
internal sealed class GroupClears(
    string group,
    EntryFloors floors,
    FlightTable? flights,
    GroupCopies? copies,
    int replicas,
    NodeContext node)
    : IViewObserver, IFloorSource
{
    // Always raise the watermark before detaching loads. If a load completes between the two steps, the watermark then
    // invalidates the entry that the load stores.

    /// <summary>
    /// The slots that this node has migrated away, each set with this node's clock value at that time. Entries with a
    /// higher version were written later, as a fallback for the new owner, and may not have reached that owner yet.
    /// </summary>
    private readonly List<(SlotSet Slots, ulong Version)> _given = [];

    /// <summary>
    /// The slots in <see cref="_given"/> that this node fully owned before the migration, so that the new owner has
    /// received all their entries.
    /// </summary>
    private SlotSet _brought = SlotSet.Empty;

    private readonly Lock _hiding = new();

    /// <summary>
    /// The slots and the version whose invalidation is postponed until the pending hints for those slots have been
    /// delivered.
    /// </summary>
    private (SlotSet Slots, ulong Version) _deferred = (SlotSet.Empty, 0);

    /// <summary>
    /// The load leases granted to callers, which are revoked when their slot moves to another member.
    /// </summary>
    public required LoadRights Rights { get; init; }

    string IFloorSource.Name => group;

    IEnumerable<PeerFloors> IFloorSource.Floors
    {
        get
        {
            // A lite member may have little memory and merge tag watermarks early. Do not share its merged watermark,
            // which would invalidate unrelated entries on other members.
            ulong all = floors.Group;
            ulong otherTags = node.Self is { Weight: 0 } ? 0 : floors.OtherTags;
            KeyValuePair<ulong, ulong>[] tags = floors.ToArray();
            if (tags.Length > 0)
            {
                return tags.Chunk(PeerFloors.MaxTags).Select(part => new PeerFloors(group, all, otherTags, part));
            }

            return all > 0 || otherTags > 0 ? [new PeerFloors(group, all, otherTags, [])] : [];
        }
    }

    /// <summary>
    /// Clears the group or removes a tag on this node by raising the matching watermark, and detaches all loads in
    /// progress.
    /// </summary>
    /// <param name="item">The tag to remove, as the item's key. An item without a key clears the whole group.</param>
    /// <param name="notAfter">
    /// The write deadline as a clock value. If the clock is already past it, no watermark is raised.
    /// </param>
    public PeerResult Apply(in PeerItem item, ulong notAfter)
    {
        ulong version = node.Clock.Next();
        if (version > notAfter) return new PeerResult(PeerStatus.Late, Version: version);

        if (item.State is { } highest)
        {
            // In the second round of the broadcast, adopt the highest watermark of all members and advance the clock
            // past it. Ignore a watermark that is more than a day ahead of this node's clock.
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

    /// <summary>
    /// Applies watermarks from another member that this node has missed. They take effect after the near-cache entries
    /// on other members have been invalidated.
    /// </summary>
    void IFloorSource.Raise(PeerFloors missed) => _ = RaiseAsync(missed);

    // Invalidates near caches before raising the watermarks, as a write does. Otherwise this node could reload a key
    // while other members still serve the cleared value from their near caches.
    private async Task RaiseAsync(PeerFloors missed)
    {
        ulong all = Believed(missed.All);
        ulong otherTags = Believed(missed.OtherTags);
        KeyValuePair<ulong, ulong>[] tags = [.. missed.Tags.Where(floor => Believed(floor.Value) > 0)];
        node.Clock.Next(tags.Select(floor => floor.Value).Append(Math.Max(all, otherTags)).Max());
        if (!floors.IsBelow(all, otherTags, tags)) return;
        using CopyWrite ending = copies is null ? default : await copies.Revoker.BeginAllAsync();
        floors.Raise(all, otherTags, tags);
        flights?.DetachAll();
    }

    // Before a new view is published, invalidates leftover entries in the slots that this node gains, so that they
    // cannot reappear among the entries that it imports. These entries are not leftovers and are retained:
    // * entries and loads from serving as the fallback for an unreachable owner;
    // * entries that a leaving member is already migrating to this node;
    // * replicas, because their owner may have been killed;
    // * spare replicas, but only while a member earlier in the preference list is down.
    void IViewObserver.Changing(ClusterView before, ClusterView after)
    {
        SlotSet kept = after.Kept(replicas);
        SlotSet needed = after.Mine | (SpareOf(before) & kept)
            .Where(slot => before.Follows(slot, static link => link is { State: LinkState.Down, IsLeaving: false }));
        SlotSet returning = before.States.In(SlotState.Given) & after.States.In(SlotState.Awaited);
        SlotSet reimported = returning - before.Replicated(replicas);
        SlotSet newlyStored = before.NotBroughtBack(kept - before.Kept(replicas) - after.Owned - needed);
        SlotSet formerSpares = SpareOf(before) - SpareOf(after) - needed;
        Drop(before, reimported | newlyStored | formerSpares);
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
        // In slots that this node now replicates, newer entries are replicas and not hints, so they need no protection.
        Forget(after.Replicated(replicas));
        Detach(before.Mine - after.Mine);
        Drop(before, before.Kept(replicas) - after.Kept(replicas) - SpareOf(after));
    }

    private SlotSet SpareOf(ClusterView view) =>
        replicas == 0 || view.States.Spare.IsEmpty ? SlotSet.Empty : view.States.Spare - view.Kept(replicas);

    // Invalidates the entries that this node stored as a fallback for a member that has recovered. The most recent
    // entries are retained: they may still be on their way to the member, or be needed again if other nodes have
    // already seen the member fail again.
    void IViewObserver.Outdated(ClusterView view, MemberLink link)
    {
        // Retain the entries if the member is leaving, because it has migrated its data here, or if hints for it are
        // still pending, because it may fail again before receiving them.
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

    // Invalidates the entries of the given slots up to a version, except entries that a hint queue must still send,
    // because the queue stores only keys. Tick invalidates those entries later.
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

    /// <summary>Completes the postponed invalidation of slots whose hints have now been delivered.</summary>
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

    // Returns the slots and lowest version of the pending hints for each member. Each hint queue is read twice, because
    // a hint can move from one queue to another during the first pass.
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

    // Detaches the loads and revokes the load leases in the given slots. A caller that joined such a load later could
    // get a value that is older than a write at the slot's other owner.
    private void Detach(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        flights?.DetachWhere(key => slots.Contains(key.Slot));
        Rights.EndWhere(key => slots.Contains(key.Slot));
    }

    private ulong Believed(ulong version) => node.Clock.IsCredible(version) ? version : 0;
}
