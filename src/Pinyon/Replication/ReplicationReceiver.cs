using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Handles the entries that other members replicate or migrate to this node: decides whether to accept each one,
/// applies it, and forwards it if necessary.
/// </summary>
/// <param name="entries">Applies replicated entries to the group's store.</param>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="replicator">Forwards accepted entries to other members.</param>
/// <param name="views">Publishes the cluster view.</param>
internal sealed class ReplicationReceiver(
    ReplicaStore entries, InvalidationWatermarks watermarks, GroupReplicator replicator, ViewPublisher views)
{
    // This node normally accepts an entry from any member, and keeps whichever version is higher. That works even
    // across membership changes, because a slot's new owner issues higher versions than the previous owner. An entry is
    // refused in only three cases:
    //
    // 1. This node is not the slot's owner, replica or fallback node, and no leaving member may be migrating the slot
    //    here. The sender has a different view, or this node has not received the view change yet.
    // 2. The slot still contains invalidated entries from when this node stored it before. Until they are removed, the
    //    slot's invalidation watermark would also hide the incoming entries.
    // 3. A fallback node is returning a write to the slot's owner, but this node neither serves nor is importing the
    //    slot. If this node accepted the write, it would never reach the real owner.

    /// <summary>
    /// A result flag that means that this node is still importing the slot. The sender may have to keep serving as the
    /// fallback node, so it retains the entry.
    /// </summary>
    public const uint SlotImportingFlag = 1;

    /// <summary>Applies one entry that another member has replicated or migrated to this node.</summary>
    /// <param name="request">The request that contains the entry.</param>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="received">
    /// The uncommitted entry that holds the value, if the value was received directly into the store.
    /// </param>
    /// <returns>
    /// <c>Stored</c>; <c>ConditionFailed</c> if this node has a higher version; <c>TooLarge</c>;
    /// <c>DeadlineExceeded</c>; or <c>Moved</c> or <c>Busy</c> if the sender should retry.
    /// </returns>
    public PeerResult Receive(PeerRequest request, in PeerItem item, UncommittedEntry? received)
    {
        ClusterView view = views.Current;
        int slot = item.Key.Slot;
        if (!AcceptsSlot(request, view, slot))
        {
            return new PeerResult(PeerStatus.Moved, Owner: view.GetCurrentOwner(slot));
        }

        if (watermarks.HasSlotWatermark(slot)) return new PeerResult(PeerStatus.Busy);

        uint flags = view.States[slot] is SlotState.Importing ? SlotImportingFlag : 0;
        if (!entries.ResolveProvisional(item)) return new(PeerStatus.Stored, Flags: flags);

        // If this node serves the slot, it may have made removals that the sender does not know of, so the entry must
        // not bypass the tombstone watermark.
        PeerResult result = view.IsServing(slot)
            ? entries.Apply(item with { ExpectedVersion = 0 }, request.Header.NotAfter, received, out bool hasChanged)
            : entries.Apply(item, request.Header.NotAfter, received, out hasChanged);
        if (hasChanged) Forward(request, view, new ReplicaWrite(item.Key, item.State!.Version, item.State.IsRemoved));
        if (IsForCurrentOwner(request) && !AcceptsSlot(request, views.Current, slot))
        {
            // The slot was migrated while the entry was being applied.
            return new PeerResult(PeerStatus.Moved, Owner: views.Current.GetCurrentOwner(slot));
        }

        // If the higher local version is a fallback write that is still on its way to the owner, reply Busy instead of
        // reporting a conflict. On a conflict, the owner would reissue its older value above that version and undo the
        // fallback write.
        bool conflictsWithFallbackWrite = result.Status is PeerStatus.ConditionFailed && !view.IsServing(slot)
            && view.GetOwnerLink(slot) is { } owner && result.Version <= owner.LastFallbackVersion;
        if (conflictsWithFallbackWrite) return new PeerResult(PeerStatus.Busy, Version: result.Version);
        return result with { Flags = flags };
    }

    // Forwards an accepted entry. If this node serves the slot, the entry goes to its replicas. A fallback write for an
    // importing slot goes to the current owner too, because the import may never complete.
    private void Forward(PeerRequest request, ClusterView view, in ReplicaWrite write)
    {
        if (view.IsServing(write.Key.Slot))
        {
            replicator.ForwardToReplicas(write);
        }
        else if (IsForCurrentOwner(request)
            && view.FindLink(view.GetCurrentOwner(write.Key.Slot).Name) is { } currentOwner)
        {
            replicator.Sender.QueueForCurrentOwner(currentOwner, write with { IsFallbackWrite = true });
        }
    }

    // Returns true if this node accepts entries for the slot. Entries for a new replica are refused until this node has
    // the new view too, because the view change invalidates the slot's local entries, and the sender would not send
    // them again.
    private bool AcceptsSlot(PeerRequest request, ClusterView view, int slot) => IsForCurrentOwner(request)
        ? view.States[slot] is SlotState.Serving or SlotState.Importing
        : view.StoresSlot(slot, replicator.ReplicaCount)
            || view.MayImportFromLeavingMember(slot)
            || view.IsFirstReachable(slot)
            || (HasSameAssumptions(request.Header, view) && view.StoresSlot(slot, ClusterView.MaxFallbackNodes));

    // Returns true if the sender has this node's member list, and does not overestimate this node's replica count. A
    // sender that does would stop updating its entries here as soon as it learned the real count.
    private bool HasSameAssumptions(in PeerHeader header, ClusterView view) =>
        header.RingChecksum == view.RingChecksum && header.ReplicaCount <= replicator.ReplicaCount;

    private static bool IsForCurrentOwner(PeerRequest request) => request.Header.IsFinal;
}
