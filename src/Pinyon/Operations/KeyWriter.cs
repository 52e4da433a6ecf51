using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Transactions;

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

    /// <summary>The locks under which keys are written.</summary>
    public required KeyLockTable KeyLocks { get; init; }

    /// <inheritdoc cref="LocalGroup.TransactionLocks"/>
    public required TransactionLockManager TransactionLocks { get; init; }

    /// <summary>Receives the changes that callers make, or null if nobody listens.</summary>
    public IKeyObserver? Observer { get; set; }

    /// <summary>Applies one write to the local store.</summary>
    /// <param name="write">The write.</param>
    /// <param name="result">
    /// The result of the write, or a redirect if the slot migrated away after the item entered the barrier. It is not
    /// a return value, because every method that inspects and returns this large struct copies it.
    /// </param>
    public void Apply(in KeyWrite write, out PeerResult result)
    {
        ref readonly PeerItem item = ref write.Item;
        if (write.Operation.IsBroadcast())
        {
            result = invalidator.Apply(write.Operation, item, write.NotAfter);
            return;
        }

        if (LoadLeases.Find(item.Key) is { } lease && TryApplyUnderLoadLease(write, lease, out result)) return;
        if (write.Operation is PeerOperation.SetWithLoadLease)
        {
            result = new PeerResult(PeerStatus.NotFound);
            return;
        }

        lock (KeyLocks.GetLock(item.Key.Hash)) ApplyLocked(write, out result);

        // Revoke any load lease that was granted during the write, so that its holder cannot store an older value.
        if (write.Operation.IsApplied(result.Status)) LoadLeases.Revoke(item.Key);
    }

    /// <summary>
    /// Completes a write that did not pass through <see cref="Apply"/>: prevents the key's loads in progress from
    /// storing their results. The caller must hold the key's lock, and notify the observer.
    /// </summary>
    public void OnWritten(in CacheKey key)
    {
        OnWrittenLocked(key, change: null);
        LoadLeases.Revoke(key);
    }

    /// <summary>
    /// Applies a write under the lock of the key's load lease, and revokes the lease if the write succeeds.
    /// </summary>
    /// <returns>False if the lease has already been revoked and nothing was written.</returns>
    private bool TryApplyUnderLoadLease(in KeyWrite write, LoadLease lease, out PeerResult result)
    {
        ref readonly PeerItem item = ref write.Item;
        result = new PeerResult(PeerStatus.NotFound);
        var leased = item.Detail as LoadLeaseWrite;
        TaskCompletionSource<LoadLeaseRelease?>? waiters = null;
        lock (KeyLocks.GetLock(item.Key.Hash))
        {
            lock (lease.Lock)
            {
                // If the lease was revoked before this lock was acquired, continue as if the key had no lease. The key
                // may have a new lease by now, but this lock does not protect that one.
                if (lease.IsRevoked) return false;
                if (leased is not null && !lease.HasToken(leased.Token)) return true;
                ApplyLocked(write, out result);
                bool isWritten = result.Status is PeerStatus.Stored || write.Operation.IsApplied(result.Status);
                if (isWritten) waiters = LoadLeases.RevokeLocked(item.Key, lease);
            }
        }

        if (waiters is null)
        {
            if (leased is not null) LoadLeases.Release(item, new LoadLeaseRelease(leased.Token));
            return true;
        }

        if (leased is not null) Observer?.OnChanged(item.Key.Bytes.Span, KeyChange.Loaded);
        if (leased is { Reload.IsExpired: true })
        {
            // The waiters cannot use an expired value, so they all load the key at once instead of in turn.
            waiters.TrySetResult(new LoadLeaseRelease(leased.Token, ReleasesAllWaiters: true));
        }

        LoadLeases.Wake(item.Key, waiters);
        return true;
    }

    private void ApplyLocked(in KeyWrite write, out PeerResult result)
    {
        ref readonly PeerItem item = ref write.Item;
        result = ApplyIfStillOwner(write);
        if (!write.Operation.IsApplied(result.Status)) return;

        OnWrittenLocked(item.Key, GetChange(write, result.Status));

        // Update whether the key is marked as hot (eligible for near caches), but only if the write replaces or removes
        // the whole entry. Partial updates such as increment leave the mark unchanged.
        bool replacesEntry = write.Operation.IsForOwner() && item.Update is null;
        if (replacesEntry) hotKeys.Mark(item.Key.Hash, item.IsHot);
    }

    private void OnWrittenLocked(in CacheKey key, KeyChange? change)
    {
        KeyLocks.AssertHeld(key);
        flights?[key].DetachLocked(key);
        if (change is { } reported) Observer?.OnChanged(key.Bytes.Span, reported);
    }

    private PeerResult ApplyIfStillOwner(in KeyWrite write)
    {
        bool isLocked = TransactionLocks.BlocksWrite(write.Item.Key.Hash) && write.Operation.IsForOwner();
        if (isLocked) return new PeerResult(PeerStatus.Locked);
        if (write.Request is not { } request) return mutator.Apply(write);
        return ApplyRequested(write, request);
    }

    private PeerResult ApplyRequested(in KeyWrite write, PeerRequest request)
    {
        if (write.Operation is PeerOperation.Replicate) return intake.Receive(request, write.Item, write.Received);
        if (FallbackWritePolicy.FindRefusal(views.Current, request, write.Item) is { } refusal) return refusal;
        return mutator.Apply(write);
    }

    // Returns the change that an applied write has made. It is null for a replica's copy, or a missing key's removal.
    private KeyChange? GetChange(in KeyWrite write, PeerStatus status) => write.Operation switch
    {
        PeerOperation.Set => write.Item.TimeToLive > 0 ? KeyChange.SetWithExpiration : KeyChange.Set,
        PeerOperation.Replicate when Observer is not null && views.Current.IsServing(write.Item.Key.Slot) =>
            KeyChange.Replicated,
        PeerOperation.Delete when status is PeerStatus.Removed => KeyChange.Removed,
        PeerOperation.Update => write.Item.Update!.Change,
        _ => null,
    };
}
