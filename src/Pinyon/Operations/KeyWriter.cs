using Pinyon.Cluster;
using Pinyon.Loading;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>
/// Applies a write to one key, and in the same atomic step prevents any load of that key that is in progress from
/// storing its result. An older loaded value therefore cannot overwrite the write.
/// </summary>
/// <param name="mutator">Applies callers' writes to the store.</param>
/// <param name="intake">Applies the entries that other members replicate to this node.</param>
/// <param name="invalidator">Applies clears, and removals by tag or prefix.</param>
/// <param name="flights">The group's loads in progress, or null if the group has no loader.</param>
/// <param name="hotKeys">The hot-key set, which records the keys that writers mark as hot.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
internal sealed class KeyWriter(
    EntryMutator mutator,
    ReplicationReceiver intake,
    GroupInvalidator invalidator,
    FlightTable? flights,
    HotKeyTracker hotKeys,
    ViewPublisher views)
{
    /// <summary>
    /// The load leases, each of which allows one caller to load a key and store the result. A write to a key revokes
    /// the key's lease.
    /// </summary>
    public required LoadLeaseTable LoadLeases { get; init; }

    /// <summary>Applies one item of a write request to the local store.</summary>
    /// <param name="request">The write request.</param>
    /// <param name="item">The item to apply.</param>
    /// <param name="epoch">The epoch at which the item entered its slot's write barrier.</param>
    /// <param name="received">
    /// A large value that has already been received into the store, or null if the value is in the item.
    /// </param>
    /// <returns>
    /// The result of the write, or a redirect if the slot migrated away after the item entered the barrier.
    /// </returns>
    public PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, UncommittedEntry? received)
    {
        if (request.Operation.IsBroadcast()) return invalidator.Apply(request.Operation, item, request.Header.NotAfter);

        if (ApplyUnderLoadLease(request, item, epoch, received) is { } applied) return applied;
        if (request.Operation is PeerOperation.SetWithLoadLease) return new PeerResult(PeerStatus.NotFound);
        PeerResult result = ApplyToKey(request, item, epoch, received);
        // Revoke any load lease that was granted during the write, so that its holder cannot store an older value.
        if (request.Operation.IsApplied(result.Status)) LoadLeases.Revoke(item.Key);
        return result;
    }

    /// <summary>
    /// Applies a write under the lock of the key's load lease, and revokes the lease if the write succeeds.
    /// </summary>
    /// <returns>The result, or null if the key has no active load lease and nothing was written.</returns>
    private PeerResult? ApplyUnderLoadLease(
        PeerRequest request, in PeerItem item, int epoch, UncommittedEntry? received)
    {
        if (LoadLeases.Find(item.Key) is not { } lease) return null;
        PeerResult result;
        bool isSetWithLease = request.Operation is PeerOperation.SetWithLoadLease;
        TaskCompletionSource<LoadLeaseFlags>? waiters = null;
        lock (lease.Lock)
        {
            // If the lease was revoked before this lock was acquired, continue as if the key had no lease. The key may
            // have a new lease by now, but this lock does not protect that one.
            if (lease.IsRevoked) return null;
            if (isSetWithLease && !lease.HasToken(item.ExpectedVersion)) return new PeerResult(PeerStatus.NotFound);
            result = ApplyToKey(request, item, epoch, received);
            bool isWritten = result.Status is PeerStatus.Stored || request.Operation.IsApplied(result.Status);
            if (isWritten) waiters = LoadLeases.RevokeLocked(item.Key, lease);
        }

        waiters?.TrySetResult(LoadLeaseFlags.None);
        if (isSetWithLease && waiters is null) LoadLeases.Release(item with { Flags = 0 });
        return result;
    }

    private PeerResult ApplyToKey(PeerRequest request, in PeerItem item, int epoch, UncommittedEntry? received)
    {
        PeerResult result;
        if (flights is null)
        {
            result = ApplyIfStillOwner(request, item, epoch, received);
        }
        else
        {
            FlightStripe stripe = flights[item.Key];
            lock (stripe.Lock)
            {
                result = ApplyIfStillOwner(request, item, epoch, received);
                if (request.Operation.IsApplied(result.Status)) stripe.DetachLocked(item.Key);
            }
        }

        // Update whether the key is marked as hot (eligible for near caches), but only if the write replaces or removes
        // the whole entry. Partial updates such as increment leave the mark unchanged.
        bool replacesEntry = request.Operation.IsForOwner() && item.Update is null or { ReturnsOldValue: true };
        if (replacesEntry && request.Operation.IsApplied(result.Status)) hotKeys.Mark(item.Key.Hash, item.IsHot);
        return result;
    }

    private PeerResult ApplyIfStillOwner(PeerRequest request, in PeerItem item, int epoch, UncommittedEntry? received)
    {
        if (request.Operation is PeerOperation.Replicate) return intake.Receive(request, item, received);

        int slot = item.Key.Slot;
        if (!views.WriteBarrier.IsCurrentEpoch(slot, epoch)
            && views.Current.ShouldRedirect(slot, request.Header, out PeerResult moved))
        {
            return moved;
        }

        return mutator.Apply(request.Operation, item, request.Header.NotAfter, received);
    }
}
