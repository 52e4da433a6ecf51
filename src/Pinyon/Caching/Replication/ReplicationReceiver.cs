using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Placement;
using Pinyon.Store;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>
/// Handles the entries that other members replicate or migrate to this node: decides whether to accept each one,
/// applies it, and forwards it if necessary.
/// </summary>
/// <param name="entries">Applies replicated entries to the group's store.</param>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="replicator">Forwards accepted entries to other members.</param>
/// <param name="outages">Tells whether a sender may have missed removals.</param>
/// <param name="scans">Records the progress of other members' scans to this node.</param>
/// <param name="copies">Invalidates the cached copies of entries, or is null without a near cache.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicationReceiver(
    ReplicaStore entries,
    InvalidationWatermarks watermarks,
    GroupReplicator replicator,
    OutageHistory outages,
    ScanActivity scans,
    NearCacheInvalidator? copies,
    ViewPublisher views,
    NodeContext node)
{
    // The owner of a slot accepts entries from any member, and replicates them like its own writes. Any other node
    // accepts entries only from a member that has announced that it replicates the slot here. The higher version wins.
    //
    // A refused entry is sent again. That also happens while the slot still contains invalidated entries, because the
    // slot's invalidation watermark would hide the incoming entries too.

    private readonly OrderedLock _dropLock = new();
    private (ForgottenRemovals? Removals, Task Completion) _latestDrop = (null, Task.CompletedTask);

    /// <summary>Applies one entry that another member has replicated or migrated to this node.</summary>
    /// <param name="request">The request that contains the entry.</param>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="received">
    /// The uncommitted entry that holds the value, if the value was received directly into the store.
    /// </param>
    /// <returns>
    /// <c>Stored</c>; <c>ConditionFailed</c> if this replica has a higher version; <c>TooLarge</c>;
    /// <c>DeadlineExceeded</c>; <c>NotFound</c> if the patches do not apply; or <c>Refused</c> if the sender
    /// should retry.
    /// </returns>
    public PeerResult ReceiveLocked(PeerRequest request, in PeerItem item, UncommittedEntry? received)
    {
        // The caller holds the key's lock, so the entry is forwarded before its slot can be sealed.
        int slot = item.Key.Slot;
        SlotStates states = views.Current.States;
        bool isOwner = states.Served.Contains(slot);
        bool isAccepted = isOwner
            ? !WasHeldByOutage(states, request)
            : IsReplica(states, request.Header.Sender, item);
        if (!isAccepted || watermarks.HasSlotWatermark(slot)) return new PeerResult(PeerStatus.Refused);

        // A replica follows its owner. Any other copy may have diverged from the sender's.
        bool isMerge = isOwner || states.Draining.Contains(slot) || states.Yielded.Contains(slot);
        if (!entries.ResolveProvisional(item, isMerge)) return new PeerResult(PeerStatus.Stored);

        // An entry from before an outage can arrive after this node has evicted a newer value. Ignore the entry if this
        // node has no record of the key, and the key's shard evicts and has already lost a newer entry.
        if (isOwner && PrecedesTakeover(states, request.Header.Sender, item) && entries.MayHaveBeenEvicted(item))
        {
            return new PeerResult(PeerStatus.Stored);
        }

        bool knowsRemovals = isOwner || GetOnlyCopies(states).Contains(slot);
        if (knowsRemovals && outages.FindPeriod(request.Header.Sender) is { } outage
            && entries.MayHaveBeenRemoved(item, outage))
        {
            entries.RecordDrop(item.Key);

            // The sender and other replicas may still have the entry, and would serve it after a failover.
            if (OutranksSender(request, item))
            {
                replicator.ForwardToReplicas(entries.RepeatForgottenRemoval(item.Key, outage.End));
            }

            node.Counters.EntriesDroppedAfterOutage.Add(1);
            return new PeerResult(PeerStatus.Stored);
        }

        PeerResult result = entries.Apply(item, request.Header.NotAfter, received, out bool hasChanged);

        // A scanned entry carries its access frequency, and a client's write does not.
        bool isScanned = item.State!.Frequency is not AccessFrequency.Unspecified && !states.Complete.Contains(slot);
        if (isScanned && hasChanged) scans.OnReceived();

        // Read the states again, because this node may have taken the slot over meanwhile.
        states = views.Current.States;
        isOwner |= states.Served.Contains(slot);
        if (isOwner && hasChanged) Forward(item, request.Header.Sender);

        // Report no conflict if the higher version may be this node's or another owner's write. The sender would
        // reissue its older value above that version, and so undo the write.
        if (result.Status is not PeerStatus.ConditionFailed) return result;
        bool isFromOwner = states.FindPeer(request.Header.Sender)?.Served.Contains(slot) is true;
        bool hasOwnWrites = isMerge || isOwner || states.Draining.Contains(slot);
        return isFromOwner && !hasOwnWrites ? result : new(PeerStatus.Stored);
    }

    /// <summary>Drops the entries that a member may have removed while it could not reach this node.</summary>
    /// <param name="request">A <see cref="PeerOperation.DropEntries"/> request.</param>
    /// <param name="scanner">Counts the dropped entries, and records their loss.</param>
    public async ValueTask<PeerResult> DropEntriesAsync(PeerRequest request, SlotScanner scanner)
    {
        var removals = (ForgottenRemovals)request.Items[0].Detail!;
        ulong highestVersion = Math.Max(removals.Version, removals.ReplacedAt);
        Task drop;
        using (_dropLock.Enter())
        {
            // Counting can take longer than the sender waits, so a repeated request waits for the first one.
            if (removals != _latestDrop.Removals && node.Clock.IsPlausible(highestVersion))
            {
                _latestDrop = (removals, DropAsync(removals, request.Header.Sender, scanner));
            }

            drop = _latestDrop.Completion;
        }

        await drop;
        return new PeerResult(PeerStatus.Stored);
    }

    private async Task DropAsync(ForgottenRemovals removals, string sender, SlotScanner scanner)
    {
        await IoThread.LeaveAsync(); // Leave the I/O thread, because counting scans the whole store.
        SlotStates states = views.Current.States;

        // The sender replaces only a copy on which neither this node nor another owner relies.
        IEnumerable<PeerSlots> others = states.Peers.Where(peer => peer.IsUp && peer.Member.Name != sender);
        SlotSet held = states.Served | states.Sealed | states.Suspended | states.Draining;
        SlotSet needed = held | SlotSet.Union(others, peer => peer.Incoming.Any);
        watermarks.RaiseSlots(removals.Replaced - needed, removals.ReplacedAt);

        SlotSet served = removals.Slots & (states.Served | GetOnlyCopies(states));
        long dropped = served.IsEmpty ? 0 : scanner.CountEntries(served, removals.Version, entries.Analyzer);
        node.Clock.Next(removals.Version);

        // A dropped entry may have replaced a value that the sender still has, and that must not be accepted instead.
        if (dropped > 0) scanner.RaiseTombstoneWatermarks(served, removals.Version);
        watermarks.RaiseSlots(removals.Slots, removals.Version);
        if (copies is not null) node.Tasks.Observe(copies.InvalidateSlotsAsync(removals.Slots));
        if (dropped == 0) return;

        // Remove the dropped entries from the replicas too.
        node.Counters.EntriesDroppedAfterOutage.Add(dropped);
        await Task.WhenAll(states.Recipients
            .Where(replica => replica.Member.Name != sender)
            .Select(replica => replicator.Sender.TrySendAsync(
                replica.Member.Name, new ForgottenRemovals(served & replica.Outgoing.Any, removals.Version))));
    }

    // Returns the yielded slots whose entries this node has not drained, and so merges as their owner would.
    private SlotSet GetOnlyCopies(SlotStates states) =>
        replicator.Sender.Counts.Lowest == 0 ? states.Yielded : SlotSet.Empty;

    // Returns whether this owner will keep the item's slot if the sender has served the slot too. Otherwise the sender
    // may be the owner that remains, and a tombstone from this node would remove its valid entry.
    private bool OutranksSender(PeerRequest request, in PeerItem item)
    {
        if (item.State!.IsForOwner) return true;
        ClusterView view = views.Current;
        return request.Header.RingChecksum == view.RingChecksum && view.IsAssignedOwner(item.Key.Slot);
    }

    private void Forward(in PeerItem item, string sender)
    {
        PeerEntryState state = item.State!;
        var write = new ReplicaWrite(item.Key, state.Version, state.IsRemoved) { IsCopy = state.IsProvisional };

        // A draining sender may have forgotten its removal by now, and accepted this node's older entry.
        replicator.ForwardToReplicas(write, except: state is { IsForOwner: true, IsRemoved: true } ? null : sender);
    }

    // Returns whether an entry was written before this node took its slot over with a complete copy. Any write that
    // this node has accepted since then is newer, even if the write has left no record. Such an entry comes from the
    // lost owner when it returns, or from another replica of that owner. Another replica's entry is recognized only
    // while the lost owner is still the slot's assigned owner.
    private bool PrecedesTakeover(SlotStates states, string sender, in PeerItem item)
    {
        if (replicator.Sender.Counts.Lowest == 0) return false;
        string assignedOwner = views.Current.GetAssignedOwner(item.Key.Slot).Name;
        return PrecedesLossOf(sender, states, item) || PrecedesLossOf(assignedOwner, states, item);
    }

    private bool PrecedesLossOf(string member, SlotStates states, in PeerItem item) =>
        states.FindPeer(member)?.Covered.Contains(item.Key.Slot) is true
        && item.State!.Version < outages.GetLossTime(member);

    // A request that an outage has delayed was meant for a replica. If this node has been cut off, it would mistake the
    // entry for one of its own, and send it back over later writes.
    private bool WasHeldByOutage(SlotStates states, PeerRequest request) =>
        states.FindPeer(request.Header.Sender) is not { IsUp: true }
        && HybridClock.Between(request.Header.Clock, node.Clock.Now) >= LinkProber.PingTimeout;

    private bool IsReplica(SlotStates states, string sender, in PeerItem item)
    {
        int slot = item.Key.Slot;
        if (item.State!.IsForOwner || states.Sealed.Contains(slot) || states.Suspended.Contains(slot)) return false;
        int replicaCount = replicator.ReplicaCount;
        return states.Stored[replicaCount].Contains(slot)
            && states.FindPeer(sender)?.Incoming[replicaCount].Contains(slot) is true;
    }
}
