using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Cluster.Watermarks;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Operations;

/// <summary>
/// Invalidates many entries of a group at once by raising invalidation watermarks. <see cref="InvalidationSweeper"/>
/// frees their memory later.
/// </summary>
/// <remarks>
/// Entries are invalidated when the group is cleared on any member, when one of their tags is removed, or when this
/// node is no longer responsible for their slot.
/// </remarks>
/// <param name="group">The group's name.</param>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="flights">The group's loads in progress, or null if the group has no loader.</param>
/// <param name="nearCache">The group's near cache, or null if near caching is disabled.</param>
/// <param name="replicaCount">The number of replicas per entry, not counting the owner.</param>
/// <param name="node">The node's shared clocks and identity.</param>
internal sealed class GroupInvalidator(
    string group,
    InvalidationWatermarks watermarks,
    FlightTable? flights,
    NearCacheCoordinator? nearCache,
    int replicaCount,
    NodeContext node)
    : IViewObserver, IWatermarkSource
{
    // Always raise the watermark before detaching loads. If a load completes between the two steps, the watermark then
    // invalidates the entry that the load stores.

    /// <summary>
    /// The slots that this node has migrated away, each set with this node's clock value at that time. Entries with a
    /// higher version were written later, as a fallback for the new owner, and may not have reached that owner yet.
    /// </summary>
    private readonly List<(SlotSet Slots, ulong Version)> _migratedSlots = [];

    /// <summary>
    /// The slots in <see cref="_migratedSlots"/> that this node fully owned before the migration, so that the new owner
    /// has received all their entries.
    /// </summary>
    private SlotSet _fullyMigratedSlots = SlotSet.Empty;

    private readonly Lock _invalidationLock = new();

    /// <summary>
    /// The slots and the version whose invalidation is postponed until the pending hints for those slots have been
    /// delivered.
    /// </summary>
    private (SlotSet Slots, ulong Version) _postponed = (SlotSet.Empty, 0);

    /// <summary>
    /// The load leases granted to callers, which are revoked when their slot moves to another member.
    /// </summary>
    public required LoadLeaseTable LoadLeases { get; init; }

    string IWatermarkSource.Name => group;

    IEnumerable<GroupWatermarks> IWatermarkSource.Watermarks
    {
        get
        {
            // A lite member may have little memory and merge tag watermarks early. Do not share its merged watermark,
            // which would invalidate unrelated entries on other members.
            ulong all = watermarks.Group;
            ulong otherTags = node.Self is { Weight: 0 } ? 0 : watermarks.OtherTags;
            KeyValuePair<ulong, ulong>[] tags = watermarks.ToArray();
            if (tags.Length > 0)
            {
                return tags.Chunk(GroupWatermarks.MaxTags)
                    .Select(part => new GroupWatermarks(group, all, otherTags, part));
            }

            return all > 0 || otherTags > 0 ? [new GroupWatermarks(group, all, otherTags, [])] : [];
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
        if (version > notAfter) return new PeerResult(PeerStatus.DeadlineExceeded, Version: version);

        if (item.State is { } highest)
        {
            // In the second round of the broadcast, adopt the highest watermark of all members and advance the clock
            // past it. Ignore a watermark that is more than a day ahead of this node's clock.
            node.Clock.Observe(highest.Version);
            ulong credible = CredibleOrZero(highest.Version);
            if (credible > 0) node.Clock.Next(credible);
            version = credible > 0 ? credible : version;
        }

        if (item.Key.IsEmpty) watermarks.RaiseGroup(version);
        else watermarks.RaiseTag(item.Key.Bytes.Span, version);
        flights?.DetachAll();
        return new PeerResult(PeerStatus.Stored, Version: version);
    }

    /// <summary>
    /// Applies watermarks from another member that this node has missed. They take effect after the near-cache entries
    /// on other members have been invalidated.
    /// </summary>
    void IWatermarkSource.Raise(GroupWatermarks missed) => _ = RaiseAsync(missed);

    // Invalidates near caches before raising the watermarks, as a write does. Otherwise this node could reload a key
    // while other members still serve the cleared value from their near caches.
    private async Task RaiseAsync(GroupWatermarks missed)
    {
        ulong all = CredibleOrZero(missed.All);
        ulong otherTags = CredibleOrZero(missed.OtherTags);
        KeyValuePair<ulong, ulong>[] tags = [.. missed.Tags.Where(watermark => CredibleOrZero(watermark.Value) > 0)];
        node.Clock.Next(tags.Select(watermark => watermark.Value).Append(Math.Max(all, otherTags)).Max());
        if (!watermarks.IsBehind(all, otherTags, tags)) return;
        using NearCacheWriteScope writeScope = nearCache is null
            ? default
            : await nearCache.Invalidator.BeginWriteAllAsync();
        watermarks.Raise(all, otherTags, tags);
        flights?.DetachAll();
    }

    // Before a new view is published, invalidates leftover entries in the slots that this node gains, so that they
    // cannot reappear among the entries that it imports. These entries are not leftovers and are retained:
    // * entries and loads from serving as the fallback for an unreachable owner;
    // * entries that a leaving member is already migrating to this node;
    // * replicas, because their owner may have been killed;
    // * spare replicas, but only while a member earlier in the preference list is down.
    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        SlotSet storedSlots = after.GetStoredSlots(replicaCount);
        SlotSet needed = after.ServedSlots | (GetSpareSlots(before) & storedSlots)
            .Where(slot =>
                before.AnyPrecedingLink(slot, static link => link is { State: LinkState.Down, IsLeaving: false }));
        SlotSet returning = before.States.GetSlots(SlotState.Migrated) & after.States.GetSlots(SlotState.Importing);
        SlotSet reimported = returning - before.GetReplicaSlots(replicaCount);
        SlotSet newlyStored = before.ExceptImportsFromLeavingMembers(
            storedSlots - before.GetStoredSlots(replicaCount) - after.AssignedSlots - needed);
        SlotSet formerSpares = GetSpareSlots(before) - GetSpareSlots(after) - needed;
        InvalidateLeftovers(before, reimported | newlyStored | formerSpares);
        DetachLoads((after.AssignedSlots - before.AssignedSlots - before.ServedSlots)
            .Where(slot => before.AnyPrecedingLink(slot, static link => link.State is not LinkState.Down)));
    }

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        SlotSet migrated = after.States.GetSlots(SlotState.Migrated) - before.States.GetSlots(SlotState.Migrated);
        ulong now = node.Clock.Next();
        ForgetMigrated(migrated);
        if (!migrated.IsEmpty) _migratedSlots.Add((migrated, now));
        _fullyMigratedSlots = (_fullyMigratedSlots - migrated) | (migrated & before.ServedSlots);
        // In slots that this node now replicates, newer entries are replicas and not hints, so they need no protection.
        ForgetMigrated(after.GetReplicaSlots(replicaCount));
        DetachLoads(before.ServedSlots - after.ServedSlots);
        InvalidateLeftovers(
            before, before.GetStoredSlots(replicaCount) - after.GetStoredSlots(replicaCount) - GetSpareSlots(after));
    }

    private SlotSet GetSpareSlots(ClusterView view) =>
        replicaCount == 0 || view.States.SpareSlots.IsEmpty
            ? SlotSet.Empty
            : view.States.SpareSlots - view.GetStoredSlots(replicaCount);

    // Invalidates the entries that this node stored as a fallback for a member that has recovered. The most recent
    // entries are retained: they may still be on their way to the member, or be needed again if other nodes have
    // already seen the member fail again.
    void IViewObserver.OnFallbackEntriesStale(ClusterView view, MemberLink link)
    {
        // Retain the entries if the member is leaving, because it has migrated its data here, or if hints for it are
        // still pending, because it may fail again before receiving them.
        if (link.IsLeaving || !link.Hints.IsCaughtUp) return;
        SlotSet slots = view.GetSlotsAssignedTo(link) - view.GetStoredSlots(replicaCount) - GetSpareSlots(view);
        InvalidateSlots(view, slots, HybridClock.Subtract(node.Clock.Now, LinkProber.RecoveryDelay));
    }

    private void InvalidateLeftovers(ClusterView view, SlotSet slots)
    {
        if (slots.IsEmpty) return;
        ulong now = node.Clock.Next();
        SlotSet others = slots;
        foreach ((SlotSet migrated, ulong version) in _migratedSlots)
        {
            watermarks.RaiseSlots(slots & migrated & _fullyMigratedSlots, version);
            InvalidateSlots(view, (slots & migrated) - _fullyMigratedSlots, version);
            others -= migrated;
        }

        InvalidateSlots(view, others, now);
        ForgetMigrated(slots);
        DetachLoads(slots);
    }

    // Invalidates the entries of the given slots up to a version, except entries that a hint queue must still send,
    // because the queue stores only keys. Tick invalidates those entries later.
    private void InvalidateSlots(ClusterView view, SlotSet slots, ulong version)
    {
        if (slots.IsEmpty) return;
        var waiting = GetPendingHints(view).OrderBy(static each => each.Since);
        lock (_invalidationLock)
        {
            foreach ((SlotSet hintedSlots, ulong since) in waiting.Where(each => each.Since <= version))
            {
                watermarks.RaiseSlots(slots & hintedSlots, since - 1);
                _postponed = (_postponed.Slots | (slots & hintedSlots), Math.Max(_postponed.Version, version));
                slots -= hintedSlots;
            }

            watermarks.RaiseSlots(slots, version);
        }
    }

    /// <summary>Completes the postponed invalidation of slots whose hints have now been delivered.</summary>
    public void Tick(ViewPublisher views)
    {
        lock (_invalidationLock)
        {
            if (_postponed.Slots.IsEmpty || views.IsChanging) return;
            ClusterView view = views.Current;
            SlotSet hintedSlots =
                GetPendingHints(view).Aggregate(SlotSet.Empty, static (all, each) => all | each.Slots);
            SlotSet remaining = view.ExceptImportsFromLeavingMembers(
                _postponed.Slots - view.GetStoredSlots(replicaCount) - GetSpareSlots(view));
            watermarks.RaiseSlots(remaining - hintedSlots, _postponed.Version);
            _postponed.Slots = remaining & hintedSlots;
        }
    }

    // Returns the slots and lowest version of the pending hints for each member. Each hint queue is read twice, because
    // a hint can move from one queue to another during the first pass.
    private static IEnumerable<(SlotSet Slots, ulong Since)> GetPendingHints(ClusterView view) =>
        view.Links.Concat(view.Links).Select(static link => link.Hints.PendingForOwner);

    private void ForgetMigrated(SlotSet slots)
    {
        for (int i = _migratedSlots.Count - 1; i >= 0 && !slots.IsEmpty; i--)
        {
            _migratedSlots[i] = (_migratedSlots[i].Slots - slots, _migratedSlots[i].Version);
            if (_migratedSlots[i].Slots.IsEmpty) _migratedSlots.RemoveAt(i);
        }
    }

    // Detaches the loads and revokes the load leases in the given slots. A caller that joined such a load later could
    // get a value that is older than a write at the slot's other owner.
    private void DetachLoads(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        flights?.DetachWhere(key => slots.Contains(key.Slot));
        LoadLeases.RevokeWhere(key => slots.Contains(key.Slot));
    }

    private ulong CredibleOrZero(ulong version) => node.Clock.IsPlausible(version) ? version : 0;
}
