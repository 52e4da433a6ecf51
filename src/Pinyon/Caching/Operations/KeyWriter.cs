using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>Checks, applies and records the write of a key in one hold of the key's lock.</summary>
/// <param name="mutator">Applies callers' writes to the store.</param>
/// <param name="receiver">Applies the entries that other members replicate to this node.</param>
/// <param name="replicas">Sends the writes to replicas, and to the target of a migration.</param>
/// <param name="copies">Invalidates near-cache and L1 copies, or null if the group has none.</param>
/// <param name="flights">The group's loads in progress, or null if the group has no loader.</param>
/// <param name="hotKeys">The hot-key set, which records the keys that writers mark as hot.</param>
/// <param name="views">The source of the current cluster view.</param>
internal sealed class KeyWriter(
    EntryMutator mutator,
    ReplicationReceiver receiver,
    GroupReplicator replicas,
    NearCacheInvalidator? copies,
    FlightTable? flights,
    HotKeyTracker hotKeys,
    ViewPublisher views)
{
    // Two rules make the key's lock (see KeyLockTable) the only synchronization that most writes need:
    //
    // * One hold of the lock covers the ownership check, the write, and queuing the write for other members. A view
    //   change takes each lock once, so a migration has either every step of a write or none.
    // * A copy, a load lease or a load is registered under the lock before its entry is read. A write therefore either
    //   finds the registration, or is visible to that read.
    //
    // A write that has to wait cannot keep the lock, and is protected by a WriteSequence instead.

    /// <inheritdoc cref="LocalGroup.LoadLeases"/>
    public required LoadLeaseTable LoadLeases { private get; init; }

    /// <inheritdoc cref="LocalGroup.KeyLocks"/>
    public required KeyLockTable KeyLocks { private get; init; }

    /// <inheritdoc cref="LocalGroup.Gate"/>
    public required IKeyGate Gate { private get; init; }

    /// <summary>Receives the changes that callers make, or null if nobody listens.</summary>
    public IKeyObserver? Observer { get; set; }

    private bool HasReplicas => replicas.Sender.Counts.Lowest > 0;

    /// <summary>
    /// Applies one write. A write that has to wait changes nothing, and gets <see cref="PeerStatus.NeedsSequence"/> or,
    /// if it has a sequence, <see cref="PeerStatus.Locked"/>. A local write with a sequence gets
    /// <see cref="PeerStatus.TryAgain"/> instead, because only a request can wait or be redirected.
    /// </summary>
    public void Apply(ref KeyWrite write)
    {
        ref readonly KeySpan key = ref write.Key;
        LoadLease? lease;
        using (KeyLocks.GetLock(key.Hash).Enter())
        {
            // 1. Check that this node may write the key now, and invalidate this node's own L1 copy.
            if (!TryBeginLocked(write))
            {
                Refuse(ref write);
                return;
            }

            // 2. Change the store.
            if (write.Item.Detail is SoftPurge) write.KeepsValue = MayKeepPurgedValue(key.Slot);
            if (write.Operation is PeerOperation.Replicate) Receive(ref write);
            else mutator.Apply(ref write);
            if (!write.Operation.IsApplied(write.Status)) return;

            // 3. Queue the change for other members. Record whether the writer of a whole value calls it hot.
            if (write.Operation is not PeerOperation.Replicate)
            {
                bool isRemoval = write.Operation is PeerOperation.Delete && !write.KeepsValue;
                if (write.KeepsValue) replicas.Sender.RecordDelete(write.Version);
                if (write.Sequence is null) QueueLocked(key, write.Version, isRemoval);
                else write.Sequence.Record(new ReplicaWrite(write.Item.Key, write.Version, isRemoval));
                if (write.Operation is not PeerOperation.Update) hotKeys.Mark(key.Hash, write.Item.IsHot);
            }

            // 4. Keep the loads in progress from storing an older value.
            lease = EndLoadsLocked(key);
            if (Observer is { } observer) Report(write, observer);
        }

        if (lease is not null) LoadLeases.Wake(lease);
    }

    /// <summary>Stores the value of a load lease's holder, unless a write has revoked the lease.</summary>
    public void ApplyLoad(ref KeyWrite write)
    {
        var load = (LoadLeaseWrite)write.Item.Detail!;
        LoadLease? lease;
        using (KeyLocks.GetLock(write.Key.Hash).Enter())
        {
            write.Status = PeerStatus.NotFound;
            lease = LoadLeases.FindLocked(write.Key);
            if (!views.Current.IsServing(write.Key.Slot)) Refuse(ref write);
            if (lease?.HasToken(load.Token) is not true) return;

            if (TryBeginLocked(write)) mutator.Apply(ref write);
            else Refuse(ref write);
            if (write.Status is PeerStatus.NeedsSequence) return;
            if (write.Status is PeerStatus.Stored)
            {
                LoadLeases.RevokeLocked(lease);
                replicas.ReplicateLoads([new Flight(lease.Key, write.Version) { IsStored = true }]);
            }
        }

        if (write.Status is not PeerStatus.Stored)
        {
            LoadLeases.Release(write.Item, new LoadLeaseRelease(load.Token));
            return;
        }

        // If the waiters cannot use the value, they all load the key at once instead of in turn.
        Observer?.OnChanged(write.Key.Bytes, KeyChange.Loaded);
        bool isUseless = load.Reload is { IsExpired: true, StaleWhileRevalidate: 0 }
            || mutator.Editor.Reader.IsFromOtherOrigin(load.Reload.OriginStamp);
        lease.Changed.TrySetResult(isUseless ? new(load.Token, ReleasesAllWaiters: true) : null);
    }

    /// <summary>
    /// Returns whether this node owns a key, and can write it without waiting for a replica or for the holder of a
    /// copy. If so, invalidates this node's own L1 copy. The answer is valid until the key's lock is released.
    /// </summary>
    public bool TryAdmitLocked(ulong keyHash, int slot) =>
        views.Current.IsServing(slot) && !replicas.MustWait(slot) && copies?.TryInvalidateLocked(keyHash) is not false;

    /// <summary>Returns whether this node serves a slot, and no outage keeps it from applying updates there.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MayUpdate(int slot)
    {
        // Only served slots are blocked, so both answers must come from one view.
        ClusterView view = views.Current;
        return view.IsServing(slot) && view.States.BlockedUpdates?.Contains(slot, HasReplicas) is not true;
    }

    /// <summary>Returns the refusal or redirect for a write that this node must not apply, or else null.</summary>
    public PeerResult? FindRefusal(ClusterView view, PeerRequest request, in PeerItem item)
    {
        if (!view.IsServing(item.Key.Slot)) return FallbackWritePolicy.CreateRefusal(view, request, item.Key.Slot);
        if (view.States.BlockedUpdates is not { } blocked || !request.Operation.IsUpdate(item)) return null;

        CacheKey[] keys = item.Procedure?.Keys ?? [item.Key];
        bool isRefused = keys.Any(key => blocked.Refused.Contains(key.Slot)) && !view.ExpectsExit;
        if (isRefused) return new PeerResult(PeerStatus.UpdateRefused);

        bool mustWait = keys.Any(key => blocked.Contains(key.Slot, HasReplicas));
        return mustWait ? new PeerResult(PeerStatus.UpdatePostponed, Owner: view.Self) : null;
    }

    /// <summary>Takes steps 3 and 4 of <see cref="Apply"/> for a procedure's write, but notifies no observer.</summary>
    public void OnWrittenLocked(in CacheKey key, ulong version, bool isRemoval, WriteSequence? sequence)
    {
        KeyLocks.AssertHeld(key.Hash);
        KeySpan span = key;
        if (sequence is null) QueueLocked(span, version, isRemoval);
        else sequence.Record(new ReplicaWrite(key, version, isRemoval));
        if (EndLoadsLocked(span) is { } lease) LoadLeases.Wake(lease);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryBeginLocked(in KeyWrite write)
    {
        ref readonly KeySpan key = ref write.Key;
        bool isAdmitted = write.Sequence is not null;
        if (write.Operation is PeerOperation.Replicate)
        {
            return isAdmitted || copies?.TryInvalidateLocked(key.Hash) is not false;
        }

        if (Gate.BlocksWrite(key.Hash)) return false;
        bool isServed = isAdmitted ? views.Current.IsServing(key.Slot) : TryAdmitLocked(key.Hash, key.Slot);
        return isServed && (!write.Operation.IsUpdate(write.Item) || MayUpdate(key.Slot));
    }

    // Like an update, a soft purge needs the latest value. A node that stands in for a lost owner deletes instead,
    // because only a tombstone is certain to keep that owner's older value from returning.
    private bool MayKeepPurgedValue(int slot) => MayUpdate(slot) && views.Current.IsAssignedOwner(slot);

    // A request gets a redirect if its slot has moved since its admission, and a refusal if it is a blocked update.
    private void Refuse(ref KeyWrite write)
    {
        if (write.Sequence is null) write.Result = new PeerResult(PeerStatus.NeedsSequence);
        else if (write.Request is null) write.Result = new PeerResult(PeerStatus.TryAgain, Owner: views.Current.Self);
        else write.Result = FindRefusal(views.Current, write.Request, write.Item) ?? new PeerResult(PeerStatus.Locked);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Receive(ref KeyWrite write) =>
        write.Result = receiver.ReceiveLocked(write.Request!, write.Item, write.Received?.Entry);

    // Looks for recipients only after the store has changed. A later recipient gets the entry from a scan.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void QueueLocked(in KeySpan key, ulong version, bool isRemoval)
    {
        Invariant.Assert(version != 0, "Every applied write has a version.");
        if (isRemoval) replicas.Sender.RecordDelete(version);
        if (replicas.HasRecipient(key.Slot)) Forward(key, version, isRemoval);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Forward(in KeySpan key, ulong version, bool isRemoval) =>
        replicas.ForwardToReplicas(new ReplicaWrite(key.Copy(mutator.Editor.Reader.SlotMapping), version, isRemoval));

    // Returns the revoked lease, whose waiters the caller must wake.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private LoadLease? EndLoadsLocked(in KeySpan key)
    {
        flights?.DetachLocked(key);
        LoadLease? lease = LoadLeases.FindLocked(key);
        if (lease is not null) LoadLeases.RevokeLocked(lease);
        return lease;
    }

    // Neither a replica's copy nor the removal of a missing key is a change.
    private void Report(in KeyWrite write, IKeyObserver observer)
    {
        KeyChange? change = write.Operation switch
        {
            PeerOperation.Set => write.TimeToLive > 0 ? KeyChange.SetWithExpiration : KeyChange.Set,
            PeerOperation.Replicate when views.Current.IsServing(write.Key.Slot) => KeyChange.Replicated,
            PeerOperation.Delete when write.Status is PeerStatus.Removed => KeyChange.Removed,
            PeerOperation.Update => write.Item.Update!.Change,
            _ => null,
        };
        if (change is not null) observer.OnChanged(write.Key.Bytes, change.Value);
    }
}
