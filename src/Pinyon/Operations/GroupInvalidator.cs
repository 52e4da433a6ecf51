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
/// Invalidates many entries of a group at once by raising invalidation watermarks, the version thresholds at or below
/// which entries count as removed. <see cref="InvalidationSweeper"/> frees their memory later.
/// </summary>
/// <remarks>
/// Entries are invalidated when the group is cleared on any member, when one of their tags or a prefix of their key is
/// removed, or when this node is no longer responsible for their slot.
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
    // Every invalidation first raises the watermark (the version up to which entries count as removed), and then
    // detaches the loads in progress, which stops them from storing their results. If a load completes between the two
    // steps, the raised watermark invalidates its entry. In the opposite order, a load that started between the steps
    // would not be detached.

    /// <summary>
    /// The sets of slots that this node has migrated away, each with the version that was current at that time. Only
    /// entries up to that version may be discarded. This node accepted any later entries as a fallback node, and the
    /// new owner may not have received them yet.
    /// </summary>
    private readonly List<(SlotSet Slots, ulong Version)> _migratedSlots = [];

    /// <summary>
    /// The slots in <see cref="_migratedSlots"/> that this node fully owned before the migration, so that the new owner
    /// has received all their entries.
    /// </summary>
    private SlotSet _fullyMigratedSlots = SlotSet.Empty;

    private readonly Lock _invalidationLock = new();
    private volatile int _replicaCount = replicaCount;

    /// <summary>
    /// The slots whose entries must still be invalidated, and the version up to which. The invalidation is postponed
    /// because some of those entries are queued for delivery to their owner (as hints).
    /// </summary>
    private (SlotSet Slots, ulong Version) _postponed = (SlotSet.Empty, 0);

    /// <summary>
    /// The load leases granted to callers, which are revoked when their slot moves to another member.
    /// </summary>
    public required LoadLeaseTable LoadLeases { get; init; }

    /// <summary>Is told of clears and of removals by tag or prefix, or null if nobody listens.</summary>
    public IKeyObserver? Observer { get; set; }

    string IWatermarkSource.Name => group;

    IEnumerable<GroupWatermarks> IWatermarkSource.Watermarks
    {
        get
        {
            // A lite member (weight 0) does not report merged watermarks. A node merges watermarks when it runs out of
            // memory for them, which may happen early on a lite member. Sharing the result would invalidate unrelated
            // entries on the other members.
            bool isLite = node.Self is { Weight: 0 };
            var common = new GroupWatermarks(group, watermarks.Group, isLite ? 0 : watermarks.OtherTags, Tags: []);
            GroupWatermarks[] messages =
            [
                .. watermarks.ToArray().Chunk(GroupWatermarks.MaxTags).Select(part => common with { Tags = part }),
                .. watermarks.GetPrefixes(includeMerged: !isLite).Chunk(GroupWatermarks.MaxPrefixes)
                    .Select(part => common with { Prefixes = part }),
            ];
            if (messages.Length > 0) return messages;
            return common.All > 0 || common.OtherTags > 0 ? [common] : [];
        }
    }

    /// <summary>
    /// Clears the group, or removes a tag or a key prefix, on this node. Raises the corresponding invalidation
    /// watermark: the version at or below which entries count as removed. Loads of the affected keys that are in
    /// progress will not store their results.
    /// </summary>
    /// <param name="operation">A clear, a tag removal or a prefix removal.</param>
    /// <param name="item">The tag or prefix to remove, as the item's key.</param>
    /// <param name="notAfter">
    /// The write deadline as a clock value. If the clock is already past it, no watermark is raised.
    /// </param>
    public PeerResult Apply(PeerOperation operation, in PeerItem item, ulong notAfter)
    {
        PeerResult result;
        watermarks.BeginRaise();
        try
        {
            result = RaiseWatermark(operation, item, notAfter);
        }
        finally
        {
            watermarks.EndRaise();
        }

        if (result.Status is not PeerStatus.Stored) return result;

        ReadOnlyMemory<byte> prefix = item.Key.Bytes;
        if (operation is not PeerOperation.RemovePrefix) flights?.DetachAll();
        else flights?.DetachWhere(key => key.Bytes.Span.StartsWith(prefix.Span));
        Observer?.OnInvalidated();
        return result;
    }

    private PeerResult RaiseWatermark(PeerOperation operation, in PeerItem item, ulong notAfter)
    {
        ulong version = node.Clock.Next();
        if (version > notAfter) return WriteRules.DeadlineExceeded(version);

        if (item.Detail is InvalidationRound { Watermark: > 0 } highest)
        {
            // This is the second round of the broadcast, which carries the highest watermark of all members. Use that
            // watermark, and advance the clock past it so that new writes are not invalidated. Ignore it if it is more
            // than a day ahead of this node's clock.
            node.Clock.Observe(highest.Watermark);
            ulong credible = CredibleOrZero(highest.Watermark);
            if (credible > 0) node.Clock.Next(credible);
            version = credible > 0 ? credible : version;
        }

        if (operation is PeerOperation.Clear) watermarks.RaiseGroup(version);
        else if (operation is PeerOperation.RemovePrefix) watermarks.RaisePrefix(item.Key.Bytes.Span, version);
        else watermarks.RaiseTag(item.Key.Bytes.Span, version);
        return new PeerResult(PeerStatus.Stored, Version: version);
    }

    /// <summary>
    /// Starts applying the clears and tag removals that this node has missed, which another member reported as
    /// invalidation watermarks. They take effect once other members have dropped their near-cache copies of this node's
    /// entries.
    /// </summary>
    void IWatermarkSource.Raise(GroupWatermarks missed) => _ = RaiseAsync(missed);

    // Applies the invalidation watermarks that this node has missed. Other members' near caches are invalidated first,
    // as in a write. Otherwise this node could reload a key while other members still serve the cleared value.
    private async Task RaiseAsync(GroupWatermarks missed)
    {
        ulong all = CredibleOrZero(missed.All);
        ulong otherTags = CredibleOrZero(missed.OtherTags);
        KeyValuePair<ulong, ulong>[] tags = [.. missed.Tags.Where(watermark => CredibleOrZero(watermark.Value) > 0)];
        KeyValuePair<byte[], ulong>[] prefixes = [.. missed.Prefixes.Where(
            watermark => CredibleOrZero(watermark.Value) > 0 && !watermarks.IsCleared(watermark.Value, watermark.Key))];
        IEnumerable<ulong> versions = tags.Select(tag => tag.Value).Concat(prefixes.Select(prefix => prefix.Value));
        node.Clock.Next(versions.Append(Math.Max(all, otherTags)).Max());
        if (prefixes.Length == 0 && !watermarks.IsBehind(all, otherTags, tags)) return;
        using NearCacheWriteScope writeScope = nearCache is null
            ? default
            : await nearCache.Invalidator.BeginWriteAllAsync();
        watermarks.Raise(all, otherTags, tags);
        foreach ((byte[] prefix, ulong version) in prefixes) watermarks.RaisePrefix(prefix, version);
        flights?.DetachAll();
        Observer?.OnInvalidated();
    }

    // Invalidates old entries that this node still has in the slots that the new view gives it, so that they cannot
    // reappear among the entries that it is about to receive. These entries are retained, because they are still
    // needed:
    // * entries and loads from serving as the fallback node for an unreachable owner;
    // * entries that a leaving member is already migrating to this node;
    // * replicas, because their owner may have been killed;
    // * spare replicas (copies from when this node was a replica), while a member before this node in the slot's
    //   preference list is down.
    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        SlotSet storedSlots = after.GetStoredSlots(_replicaCount);
        SlotSet needed = after.ServedSlots | (GetSpareSlots(before) & storedSlots)
            .Where(slot =>
                before.AnyPrecedingLink(slot, static link => link is { State: LinkState.Down, IsLeaving: false }));
        SlotSet returning = before.States.GetSlots(SlotState.Migrated) & after.States.GetSlots(SlotState.Importing);
        SlotSet reimported = returning - before.GetReplicaSlots(_replicaCount);
        SlotSet newlyStored = before.ExceptImportsFromLeavingMembers(
            storedSlots - before.GetStoredSlots(_replicaCount) - after.AssignedSlots - needed);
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
        // Forget the migration of slots for which this node is now a replica. The record only protects newer entries
        // that the owner may not have yet, and a replica's newer entries come from the owner.
        ForgetMigrated(after.GetReplicaSlots(_replicaCount));
        DetachLoads(before.ServedSlots - after.ServedSlots);
        InvalidateLeftovers(
            before, before.GetStoredSlots(_replicaCount) - after.GetStoredSlots(_replicaCount) - GetSpareSlots(after));
    }

    /// <summary>
    /// Changes the group's replica count on this node. Invalidates the slots that this node starts or stops storing,
    /// because their owners did not, or will not, keep this node's entries up to date.
    /// </summary>
    public void SetReplicaCount(int count, ClusterView view)
    {
        SlotSet before = view.GetStoredSlots(_replicaCount) | GetSpareSlots(view);
        _replicaCount = count;
        SlotSet after = view.GetStoredSlots(count) | GetSpareSlots(view);
        SlotSet changed = ((before - after) | (after - before)).Where(slot => !view.IsFirstReachable(slot));
        InvalidateSlots(view, view.ExceptImportsFromLeavingMembers(changed), node.Clock.Next());
    }

    private SlotSet GetSpareSlots(ClusterView view) =>
        _replicaCount == 0 || view.States.SpareSlots.IsEmpty
            ? SlotSet.Empty
            : view.States.SpareSlots - view.GetStoredSlots(_replicaCount);

    // Invalidates the entries that this node stored on behalf of a member while that member was unreachable. Entries
    // from the last few seconds are retained: they may still be on their way to the member, or be needed again if the
    // member has already failed again.
    void IViewObserver.OnFallbackEntriesStale(ClusterView view, MemberLink link)
    {
        // Keep the entries in two cases. A leaving member has migrated its data to this node, so the entries are not
        // stale. A member that has not received all missed writes (hints) yet may fail again before it gets them.
        if (link.IsLeaving || !link.Hints.IsCaughtUp) return;
        SlotSet slots = view.GetSlotsAssignedTo(link) - view.GetStoredSlots(_replicaCount) - GetSpareSlots(view);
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

    // Invalidates the entries of the given slots up to a version. Entries that are still queued for delivery to their
    // owner (hints) are left for Tick to invalidate later, because the hint queue holds only their keys and reads the
    // values from the store.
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

    /// <summary>
    /// Invalidates the slots whose invalidation was postponed, if their queued writes (hints) have now been delivered
    /// to the owner.
    /// </summary>
    public void Tick(ViewPublisher views)
    {
        lock (_invalidationLock)
        {
            if (_postponed.Slots.IsEmpty || views.IsChanging) return;
            ClusterView view = views.Current;
            SlotSet hintedSlots =
                GetPendingHints(view).Aggregate(SlotSet.Empty, static (all, each) => all | each.Slots);
            SlotSet remaining = view.ExceptImportsFromLeavingMembers(
                _postponed.Slots - view.GetStoredSlots(_replicaCount) - GetSpareSlots(view));
            watermarks.RaiseSlots(remaining - hintedSlots, _postponed.Version);
            _postponed.Slots = remaining & hintedSlots;
        }
    }

    // Returns, for each member, the slots and the lowest version of the writes that are still queued for it (hints).
    // Each queue is read twice, because a single pass could miss a hint that moves to a queue that was already read.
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

    // Stops the loads in progress in the given slots from storing their results or accepting more callers, and revokes
    // the slots' load leases. These slots have changed owner, so such a load may return a value that is older than a
    // write at the other owner.
    private void DetachLoads(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        flights?.DetachWhere(key => slots.Contains(key.Slot));
        LoadLeases.RevokeWhere(key => slots.Contains(key.Slot));
    }

    private ulong CredibleOrZero(ulong version) => node.Clock.IsPlausible(version) ? version : 0;
}
