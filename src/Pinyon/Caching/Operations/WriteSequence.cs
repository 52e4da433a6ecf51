using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// The steps of a write that has to wait for another member, a transaction or a worker, and so cannot keep the locks of
/// its keys (see <see cref="KeyWriter"/>). Each step is taken for all keys before the next step.
/// </summary>
/// <remarks>
/// Instances are pooled, and must not be used after disposal. Steps 2 and 5 take the locks of the
/// keys, so their caller must hold none. Not thread-safe.
/// </remarks>
internal sealed class WriteSequence : IDisposable
{
    //   1 admit        keep the keys' slots from migrating, and check that this node owns them
    //   2 invalidate   remove the keys from other members' near caches, and keep them out
    //   3 apply        the caller changes the store under the key locks, and records each change
    //   4 replicate    send the changes to the replicas, and to the target of a migration
    //   5 end          let the keys be cached and migrated again; the caller then acknowledges the write

    /// <summary>The number of finished sequences that are kept for reuse, in addition to one per thread.</summary>
    private const int MaxPooledSequences = 128;

    /// <summary>A sequence that has grown beyond this many keys is not reused.</summary>
    private const int MaxPooledKeys = SharedFrame.MaxItems;

    // A write that waits ends on another thread than it began on, so a spare instance per thread is not enough.
    private static readonly ConcurrentQueue<WriteSequence> Pool = new();

    [ThreadStatic]
    private static WriteSequence? _spare;

    private readonly List<(CacheKey Key, int? Epoch)> _keys = [];
    private readonly List<ReplicaWrite> _changes = [];
    private readonly List<ReplicaCall> _calls = [];

    /// <summary>The new version of each write that a replica's higher version has forced, by its old version.</summary>
    private readonly Dictionary<ulong, ulong> _reissued = [];
    private NearCacheCoordinator? _nearCache;
    private GroupReplicator _replicas = null!;
    private ViewPublisher _views = null!;

    // The first _unleasedKeys keys were in no near cache. _invalidation covers the other keys.
    private int _unleasedKeys;
    private NearCacheWriteScope _invalidation;
    private bool _mayApply;

    /// <summary>The value of <see cref="PauseDetector.LongPauseEndedAt"/> when the sequence began.</summary>
    private long _longPauseEndedAt;

    private WriteSequence()
    {
    }

    /// <summary>Whether this node has stopped serving an admitted key, so that a migration waits for step 5.</summary>
    public bool HasLostSlot => _keys.Exists(each => each.Epoch is not null && !_views.Current.IsServing(each.Key.Slot));

    /// <summary>Whether replication has raised the version of a write.</summary>
    public bool HasReissued => _reissued.Count > 0;

    private Span<(CacheKey Key, int? Epoch)> Keys => CollectionsMarshal.AsSpan(_keys);

    public static WriteSequence Begin(NearCacheCoordinator? nearCache, GroupReplicator replicas, ViewPublisher views)
    {
        WriteSequence sequence = _spare ?? (Pool.TryDequeue(out WriteSequence? pooled) ? pooled : new());
        _spare = null;
        Invariant.Assert(sequence._replicas is null && sequence._keys.Count == 0, "A pooled sequence has ended.");
        sequence._nearCache = nearCache;
        sequence._replicas = replicas;
        sequence._views = views;
        sequence._longPauseEndedAt = views.Pauses.LongPauseEndedAt;
        return sequence;
    }

    /// <summary>Step 1: admits the keys of one item, either all or none.</summary>
    /// <param name="keys">The keys.</param>
    /// <param name="view">The view that has decided, from which the caller can create a redirect.</param>
    public bool TryAdmit(ReadOnlySpan<CacheKey> keys, out ClusterView view)
    {
        Invariant.Assert(!_mayApply, "All keys are admitted before near caches are invalidated.");
        int first = _keys.Count;
        foreach (ref readonly CacheKey key in keys) _keys.Add((key, _views.WriteBarrier.Enter(key.Slot)));

        // Read the view only after entering the barrier. A concurrent view change is then either visible here, or
        // waits for this write to end.
        view = _views.Current;
        if (view.IsServingAll(keys)) return true;

        ExitBarrier(first);
        return false;
    }

    /// <summary>Step 1 for an entry that another member replicates to this node, which need not own the key.</summary>
    public void AdmitCopy(in CacheKey key) => _keys.Add((key, null));

    /// <summary>Step 2, as far as it needs no message. Returns false if a member has a key in its near cache.</summary>
    public bool TryInvalidate()
    {
        for (; _nearCache is { } nearCache && _unleasedKeys < _keys.Count; _unleasedKeys++)
        {
            if (!nearCache.Invalidator.TryBeginWrite(Keys[_unleasedKeys].Key)) return false;
        }

        _mayApply = true;
        return true;
    }

    /// <summary>Step 2. If a member does not reply, waits until that member's read lease has expired.</summary>
    public ValueTask InvalidateAsync(PeerRequest request) =>
        TryInvalidate() && !request.Operation.IsBroadcast() ? default : SendInvalidationsAsync(request);

    /// <summary>Steps 1 and 2 for one more key, even during step 3. Returns false instead of waiting.</summary>
    public bool TryExtend(in CacheKey key)
    {
        if (!_views.Current.IsServing(key.Slot)) return false;
        (CacheKey, int?) admitted = (key, _views.WriteBarrier.Enter(key.Slot));
        bool mayApply = _views.Current.IsServing(key.Slot)
            && _nearCache?.Invalidator.TryBeginWrite(key) is not false;
        if (mayApply && _nearCache is not null) _keys.Insert(_unleasedKeys++, admitted);
        else _keys.Add(admitted);
        _mayApply |= mayApply;
        return mayApply;
    }

    /// <summary>Step 3: records a change that the caller has applied as the key's owner.</summary>
    public void Record(in ReplicaWrite change)
    {
        Invariant.Assert(_mayApply, "A write is applied only after its near-cache entries were invalidated.");
        if (change.IsRemoval) _replicas.Sender.RecordDelete(change.Version);
        Invariant.Assert(change.Version != 0, "Every applied write has a version.");
        if (_replicas.HasRecipients) _changes.Add(change);
    }

    /// <summary>Step 4. Completes when every awaited replica has stored the changes or has timed out.</summary>
    /// <exception cref="CacheException">This node was paused for so long that the changes may be lost.</exception>
    public ValueTask<PeerResult> ReplicateAsync() =>
        _changes.Count == 0 ? default : ReplicateAsync(result: default, endsSequence: false);

    /// <summary>Steps 4 and 5 for the write of one key. Returns <paramref name="result"/> with its version.</summary>
    public ValueTask<PeerResult> ReplicateAndEndAsync(in PeerResult result) =>
        ReplicateAsync(result, endsSequence: true);

    /// <summary>Returns a write's version, which replication may have raised above a replica's.</summary>
    public ulong GetFinalVersion(ulong version) =>
        _reissued.TryGetValue(version, out ulong higher) ? GetFinalVersion(higher) : version;

    /// <summary>Returns the result of a write with the version that it has after replication.</summary>
    public PeerResult Finish(in PeerResult result) => result with { Version = GetFinalVersion(result.Version) };

    /// <summary>Step 5. Without step 4, the changes are replicated in the background.</summary>
    public void Dispose()
    {
        Invariant.Assert(_replicas is not null, "A write ends once.");
        try
        {
            foreach (ReplicaWrite change in CollectionsMarshal.AsSpan(_changes))
            {
                _replicas.ForwardToReplicas(change);
            }
        }
        finally
        {
            _invalidation.Dispose();
            foreach ((CacheKey key, _) in Keys[.._unleasedKeys]) _nearCache!.Invalidator.EndWrite(key);
            ExitBarrier(first: 0);
        }

        ReturnToPool();
    }

    private async ValueTask<PeerResult> ReplicateAsync(PeerResult result, bool endsSequence)
    {
        using WriteSequence? ending = endsSequence ? this : null;
        Deadline deadline = _replicas.CreateDeadline();
        for (int attempt = 1; _changes.Count > 0; attempt++)
        {
            int callCount = _replicas.StartCalls(_changes, _calls, deadline);
            for (int i = 0; i < callCount; i++) await _calls[i].Completion;
            _changes.Clear();
            await _replicas.PlanRetriesAsync(_calls, _changes, _reissued, deadline, attempt);
        }

        // After a long pause, a replica may be the owner, and may have applied updates without the changes.
        _views.Pauses.HasUnhandledPause();
        if (_views.Pauses.LongPauseEndedAt == _longPauseEndedAt || _replicas.AwaitedCount == 0) return Finish(result);
        throw new CacheException(
            CacheFailure.OutcomeUnknown,
            "The write may be lost, because the key's owner was paused for so long that its replica could take over.");
    }

    private async ValueTask SendInvalidationsAsync(PeerRequest request)
    {
        if (_nearCache is not { } nearCache) return;
        PeerItem[] keys = [.. _keys.Skip(_unleasedKeys).Select(static each => new PeerItem(each.Key))];
        _invalidation = request.Operation.IsBroadcast()
            ? await nearCache.BeginBroadcastWriteAsync(request.Items)
            : await nearCache.Invalidator.BeginWriteAsync(keys);
        _mayApply = true;
    }

    private void ExitBarrier(int first)
    {
        foreach ((CacheKey key, int? epoch) in Keys[first..])
        {
            if (epoch is { } entered) _views.WriteBarrier.Exit(key.Slot, entered);
        }

        CollectionsMarshal.SetCount(_keys, first);
    }

    private void ReturnToPool()
    {
        // After an exception in step 4, a call may still be running.
        if (_changes.Count > 0) _calls.Clear();
        _changes.Clear();
        _reissued.Clear();
        _nearCache = null;
        _replicas = null!;
        _views = null!;
        _unleasedKeys = 0;
        _invalidation = default;
        _mayApply = false;
        if (_keys.Capacity > MaxPooledKeys) return;

        if (_spare is null) _spare = this;
        else if (Pool.Count < MaxPooledSequences) Pool.Enqueue(this);
    }
}
