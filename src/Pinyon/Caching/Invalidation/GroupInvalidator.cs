using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Invalidates many entries of a group at once by raising invalidation watermarks, the version thresholds at or below
/// which entries count as removed. <see cref="InvalidationSweeper"/> frees their memory later.
/// </summary>
/// <remarks>
/// Entries are invalidated when the group is cleared on any member, or when one of their tags or a prefix of their key
/// is removed. When a slot changes its owner, this class detaches the slot's loads, and <see cref="SlotDropper"/> drops
/// its entries.
/// </remarks>
/// <param name="group">The group's name.</param>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="flights">The group's loads in progress, or null if the group has no loader.</param>
/// <param name="nearCache">The group's near cache, or null if near caching is disabled.</param>
/// <param name="node">The node's shared clocks and identity.</param>
internal sealed class GroupInvalidator(
    string group,
    InvalidationWatermarks watermarks,
    FlightTable? flights,
    NearCacheCoordinator? nearCache,
    NodeContext node)
    : IViewObserver
{
    // Every invalidation first raises the watermark (the version up to which entries count as removed), and then
    // detaches the loads in progress, which stops them from storing their results. If a load completes between the two
    // steps, the raised watermark invalidates its entry. In the opposite order, a load that started between the steps
    // would not be detached. A tag removal detaches nothing: ReadThroughLoader checks the tags of each result.

    /// <summary>
    /// The number of clears and removals that this node's callers may have in progress. It bounds the watermarks that
    /// are still added after a member has begun to delay removals. A running batch of tag removals counts once.
    /// </summary>
    public const int MaxBroadcasts = 64;

    private readonly ulong _createdAt = node.Clock.Now;

    /// <summary>The permits of the operations that <see cref="MaxBroadcasts"/> counts.</summary>
    public MemoryBudget BroadcastPermits { get; } = new(MaxBroadcasts, node.TimeProvider);

    public TagRemovalBatcher TagBatcher { get; } = new(node.TimeProvider);

    public InterruptedRemovals Interrupted { get; } = new();

    /// <summary>The failed removals of this node's callers that will be replayed.</summary>
    public PendingRemovals PendingRemovals
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = PendingRemovals.None;

    /// <summary>Whether a removal of this node's callers is still running, or waits for its replay.</summary>
    public bool HasUnfinishedRemovals => PendingRemovals.Count > 0 || BroadcastPermits.UsedBytes > 0;

    /// <summary>The locks of the group's keys.</summary>
    public required KeyLockTable KeyLocks { get; init; }

    public required WatermarkPruner Pruner { get; init; }

    /// <summary>
    /// The load leases granted to callers, which are revoked when their slot moves to another member.
    /// </summary>
    public required LoadLeaseTable LoadLeases { get; init; }

    /// <summary>The reason why callers on this node cannot use the group, or null if they can.</summary>
    public string? DisabledReason { get; private set; }

    /// <summary>Is told of clears and of removals by tag or prefix, or null if nobody listens.</summary>
    public IKeyObserver? Observer { get; set; }

    /// <summary>The group's watermarks, as messages for another member. Empty if nothing has been removed.</summary>
    public IEnumerable<GroupWatermarks> Watermarks
    {
        get
        {
            var common = new GroupWatermarks(group, watermarks.Group, watermarks.OtherTags, Tags: []);
            GroupWatermarks[] messages =
            [
                .. watermarks.ToArray().Chunk(GroupWatermarks.MaxTags).Select(part => common with { Tags = part }),
                .. watermarks.GetPrefixes().Chunk(GroupWatermarks.MaxPrefixes)
                    .Select(part => common with { Prefixes = part }),
            ];
            if (messages.Length > 0) return messages;
            return common.All > 0 || common.OtherTags > 0 ? [common] : [];
        }
    }

    /// <summary>Discards the group's entries and cached copies on this node, and makes further requests fail.</summary>
    public void Disable(string reason)
    {
        DisabledReason = reason;
        watermarks.RaiseGroup(node.Clock.Next());
        nearCache?.Cache.InvalidateAll();
        Observer?.OnInvalidated();
    }

    /// <exception cref="CacheException"><see cref="Disable"/> has been called.</exception>
    public void ThrowIfDisabled()
    {
        if (DisabledReason is { } reason) throw new CacheException(CacheFailure.NoSuchGroup, reason);
    }

    /// <summary>Handles the item of a <see cref="PeerOperation.AnnounceRemoval"/> request.</summary>
    /// <inheritdoc cref="RemovalFilter.TryAnnounce" path="/param"/>
    public PeerStatus Announce(in PeerItem item, ulong sentAt)
    {
        if (Pruner.IsLagging) return PeerStatus.Busy;
        return nearCache?.Removals.TryAnnounce(item, sentAt) == false ? PeerStatus.NotFound : PeerStatus.Ok;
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
        // Lock all keys, so that the invalidation takes effect between writes and procedures, not within one.
        KeyLocks.Enter(KeyLockTable.AllStripes);
        try
        {
            return ApplyLocked(operation, item, notAfter);
        }
        finally
        {
            KeyLocks.Exit(KeyLockTable.AllStripes);
        }
    }

    /// <summary>Hides the current entries of a prepared removal, unless a write deadline has passed.</summary>
    public bool TryHide(PreparedRemoval removal, ulong notAfter)
    {
        KeyLocks.Enter(KeyLockTable.AllStripes);
        try
        {
            ulong version = node.Clock.Next();
            if (version <= notAfter) watermarks.RaisePrepared(removal, version);
            return version <= notAfter;
        }
        finally
        {
            KeyLocks.Exit(KeyLockTable.AllStripes);
        }
    }

    private PeerResult ApplyLocked(PeerOperation operation, in PeerItem item, ulong notAfter)
    {
        PeerResult result = RaiseWatermark(operation, item, notAfter);
        if (result.Status is not PeerStatus.Stored) return result;

        ReadOnlyMemory<byte> prefix = item.Key.Bytes;
        if (operation is PeerOperation.Clear) flights?.DetachWhere(static _ => true);
        if (operation is PeerOperation.RemovePrefix) DetachLoads(key => key.Bytes.Span.StartsWith(prefix.Span));
        if (item.Detail is InvalidationRound { Watermark: > 0, Announcement: { } announcement })
        {
            nearCache?.Removals.Complete(announcement.Id, result.Version);
            watermarks.Prepared.Complete(announcement.Id, node.Tasks);
        }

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
        else watermarks.RaiseTag(item.Key.Bytes.Span, version, InvalidationRound.Of(item).FurtherTags);
        return new PeerResult(PeerStatus.Stored, Version: version);
    }

    /// <summary>
    /// Starts applying the clears and tag removals that this node has missed, which another member reported as
    /// invalidation watermarks. They take effect once other members have dropped their near-cache copies of this node's
    /// entries.
    /// </summary>
    public void Raise(GroupWatermarks missed) => node.Tasks.Observe(RaiseAsync(missed));

    // Applies the invalidation watermarks that this node has missed. Other members' near caches are invalidated first,
    // as in a write. Otherwise this node could reload a key while other members still serve the cleared value.
    private async Task RaiseAsync(GroupWatermarks missed)
    {
        bool mustPassOn = Pruner.IsAnyMemberUnreachable;
        ulong all = CredibleOrZero(missed.All);
        ulong otherTags = IsNeeded(missed.OtherTags) ? missed.OtherTags : 0;
        KeyValuePair<ulong, ulong>[] tags = [.. missed.Tags.Where(watermark => IsNeeded(watermark.Value))];
        KeyValuePair<byte[], ulong>[] prefixes = [.. missed.Prefixes.Where(
            watermark => IsNeeded(watermark.Value) && !watermarks.IsCleared(watermark.Value, watermark.Key))];
        IEnumerable<ulong> versions = tags.Select(tag => tag.Value).Concat(prefixes.Select(prefix => prefix.Value));
        node.Clock.Next(versions.Append(Math.Max(all, otherTags)).Max());
        if (prefixes.Length == 0 && !watermarks.IsBehind(all, otherTags, tags)) return;
        using NearCacheWriteScope writeScope = nearCache is null || AreAllAnnounced(nearCache.Removals)
            ? default
            : await nearCache.Invalidator.BeginSlotWriteAsync(SlotSet.All);
        var raisedPrefixes = new PrefixWatermarks();
        KeyLocks.Enter(KeyLockTable.AllStripes);
        try
        {
            // Select the watermarks again one by one, because each of them fills the table further.
            watermarks.Raise(all, otherTags, tags.Where(watermark => IsNeeded(watermark.Value)));
            foreach ((byte[] prefix, ulong version) in prefixes.Where(watermark => IsNeeded(watermark.Value)))
            {
                watermarks.RaisePrefix(prefix, version);
                raisedPrefixes.Raise(prefix, version);
            }
        }
        finally
        {
            KeyLocks.Exit(KeyLockTable.AllStripes);
        }

        DetachLoads(key => raisedPrefixes.Covers(key.Bytes.Span, _createdAt));
        Observer?.OnInvalidated();

        // A connection that opens during a removal brings its watermark early. The removal itself ends the copies.
        bool AreAllAnnounced(RemovalFilter removals) => prefixes.All(prefix => removals.IsAnnounced(prefix.Key))
            && !watermarks.IsBehind(all, otherTags, [.. tags.Where(tag => !removals.IsAnnounced(tag.Key))]);

        bool IsNeeded(ulong version)
        {
            // This node has already applied the removals that it has forgotten.
            if (CredibleOrZero(version) <= watermarks.Forgotten.Version) return false;

            // A removal from before this node had entries matters only to a member that has missed it.
            return version >= _createdAt || mustPassOn || !watermarks.IsHalfFull;
        }
    }

    // A load that began while another member owned the slot may have missed a write there. That does not apply to the
    // provisional loads of a fallback node, which lose against any write.
    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after) =>
        DetachLoads((after.ServedSlots - before.ServedSlots).Where(slot => !after.IsServingAsFallback(slot)));

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        DetachLoads(before.ServedSlots - after.ServedSlots);

        // A migration invalidates the copies in its sealed slots itself, but an outage can take any slot away.
        SlotSet lost = (before.ServedSlots | before.States.Sealed) - (after.ServedSlots | after.States.Sealed);
        lost |= after.States.Suspended - before.States.Suspended;
        if (lost.IsEmpty || nearCache is null) return;
        node.Tasks.Observe(nearCache.Invalidator.InvalidateSlotsAsync(lost));
    }

    private void DetachLoads(SlotSet slots)
    {
        if (!slots.IsEmpty) DetachLoads(key => slots.Contains(key.Slot));
    }

    // Stops the matching keys' loads from storing their results or accepting more callers, and revokes their leases.
    private void DetachLoads(Predicate<CacheKey> predicate)
    {
        flights?.DetachWhere(predicate);
        LoadLeases.RevokeWhere(predicate);
    }

    private ulong CredibleOrZero(ulong version) => node.Clock.IsPlausible(version) ? version : 0;
}
