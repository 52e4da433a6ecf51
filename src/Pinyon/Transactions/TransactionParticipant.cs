using Pinyon.Cluster;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Store;

namespace Pinyon.Transactions;

/// <summary>
/// One owner's part of a distributed transaction: its locks, its buffered writes, and their lease. See
/// docs/internals/transactions.md.
/// </summary>
internal sealed class TransactionParticipant
{
    // A call takes steps 1 and 2 of a WriteSequence for its keys, and the commit takes steps 3 to 5. In between, the
    // keys can neither migrate nor enter a near cache, and the store has reserved their memory. The commit therefore
    // waits for nothing but replicas, and is refused only if the lease has expired.

    /// <summary>The time after the coordinator's last message at which the locks end.</summary>
    public static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(1.8);

    /// <summary>How long one call waits for locks. The coordinator repeats it, which shows that it is alive.</summary>
    private static readonly TimeSpan LockTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The memory of a locked key's objects, apart from the key's bytes.</summary>
    private const int BytesPerKey = 384;

    private readonly Lock _lock = new();
    private readonly TransactionMode _mode;
    private readonly ProcedureRunner _runner;
    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly LockHolder _holder;
    private readonly BufferedView _buffer;
    private readonly Dictionary<ulong, long> _lockTimes = [];

    /// <summary>The keys in use, each with the change stamp that the first call on it has seen.</summary>
    private readonly Dictionary<CacheKey, ulong?> _stamps = [];

    /// <summary>The keys that an irrevocable transaction unlocks once it publishes its writes.</summary>
    private readonly HashSet<CacheKey> _releasableKeys = [];

    private List<WriteSequence> _sequences = [];
    private StoreReservation _reservation;
    private ClusterView? _checkedView;
    private long _expiresAt;
    private long _heapBytes;
    private int _callCount;
    private bool _isHeapBusy;
    private bool _pausesHandOver;
    private bool _hasEnded;

    public TransactionParticipant(
        TransactionTicket ticket, ProcedureRunner runner, ViewPublisher views, NodeContext node)
    {
        _mode = ticket.Mode;
        _runner = runner;
        _reservation = new StoreReservation(runner.Store);
        _views = views;
        _node = node;
        _holder = new LockHolder(ticket.Timestamp, ticket.Id);
        _buffer = new BufferedView(int.MaxValue, TryReserveHeap);
        ExtendLease();
    }

    /// <summary>Runs calls whose keys this node has just been found to own.</summary>
    public async ValueTask<PeerResult[]> CallAsync(PeerRequest request, TransactionTicket ticket, long maxReplyBytes)
    {
        if (!TryRenew(callCount: 0)) return Fail(request, PeerStatus.Conflict);
        CacheKey[] keys = [.. request.Items.SelectMany(static item => item.Procedure!.Keys).Distinct()];

        // 1. Lock the keys.
        var locking = new LockRequest(_holder, keys.Select(static key => key.Hash), ticket.MayWaitForOlder);
        if (_mode is not TransactionMode.Optimistic
            && await _runner.TransactionLocks.AcquireAsync(locking, LockTimeout) is not LockState.Granted)
        {
            return DescribeFailure(request, locking);
        }

        // 2. Keep the keys from migrating, and remove them from near caches.
        WriteSequence sequence = _runner.BeginWrite();
        bool isRetained = false;
        try
        {
            CacheKey[] added;
            lock (_lock) added = [.. keys.Where(key => !_stamps.ContainsKey(key)).Select(static key => key.Copy())];
            if (!TryPauseHandOver(ticket, keys)) return RefuseMovedKeys(request, added);
            CacheKey[] admitted = _mode is TransactionMode.Locking ? added : keys;
            if (!sequence.TryAdmit(admitted, dependsOnEntry: true, out _)) return RefuseMovedKeys(request, added);
            if (_mode is not TransactionMode.Optimistic) await sequence.InvalidateAsync(request);

            // 3. Run the procedures.
            PeerResult[] results;
            lock (_lock)
            {
                if (EndIfExpired()) return Fail(request, PeerStatus.Conflict);
                if (!TryAddKeysLocked(added)) return Fail(request, PeerStatus.TooLarge);
                isRetained = _mode is TransactionMode.Locking && added.Length > 0;
                if (isRetained) _sequences.Add(sequence);
                if (_mode is TransactionMode.Irrevocable) _holder.BlocksReads = !ticket.PublishesWrites;
                results = RunAllLocked(request, sequence, maxReplyBytes);
                if (ticket.KeepsLocks) _releasableKeys.ExceptWith(keys);
                else _releasableKeys.UnionWith(added);
                if (ticket.PublishesWrites && !_hasEnded) ReleaseKeysLocked();
            }

            // 4. An irrevocable transaction has written the store, so complete its write now.
            if (_mode is TransactionMode.Irrevocable) await sequence.ReplicateAsync(results);
            return results;
        }
        catch (WriteBufferFullException)
        {
            return Fail(request, PeerStatus.TooLarge);
        }
        finally
        {
            if (!isRetained) sequence.Dispose();
        }
    }

    /// <summary>Returns whether this node has stopped serving one of the transaction's keys.</summary>
    public bool HasLostSlot()
    {
        lock (_lock)
        {
            ClusterView view = _views.Current;
            if (view != _checkedView && !_stamps.Keys.All(key => view.IsServing(key.Slot))) return true;
            _checkedView = view;
            return false;
        }
    }

    /// <summary>
    /// Extends the lease, unless it has expired or a migration waits. In the latter case the locks stay, because the
    /// coordinator may have begun to commit.
    /// </summary>
    public bool TryRenew(int callCount)
    {
        lock (_lock)
        {
            if (EndIfExpired() || _callCount < callCount || HasLostSlot()) return false;
            ExtendLease();
            return true;
        }
    }

    /// <summary>Applies and replicates the buffered writes, and ends the transaction.</summary>
    public async ValueTask<PeerStatus> CommitAsync(int callCount)
    {
        List<WriteSequence> sequences = [];
        try
        {
            PeerStatus status;
            lock (_lock)
            {
                if (EndIfExpired() || _callCount < callCount) return PeerStatus.Conflict;
                sequences = _sequences;
                _sequences = [];
                status = _mode is TransactionMode.Locking ? ApplyLocked(sequences) : ValidateLocked();
                End();
            }

            if (sequences is [var first, ..]) await first.ReplicateAsync([default]);
            return status;
        }
        finally
        {
            End();
            sequences.ForEach(static sequence => sequence.Dispose());
        }
    }

    /// <summary>Ends the transaction if its lease has expired, and returns whether it has ended.</summary>
    public bool EndIfExpired()
    {
        lock (_lock)
        {
            if (_hasEnded || _node.Time.Now >= _expiresAt) End();
            return _hasEnded;
        }
    }

    /// <summary>Discards the writes and releases everything. It may be called repeatedly.</summary>
    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
            if (_pausesHandOver) _views.Current.Coordinator!.ResumeHandOver();
            _pausesHandOver = false;
            _runner.TransactionLocks.Release(_holder);
            _sequences.ForEach(static sequence => sequence.Dispose());
            _sequences.Clear();
            _node.TransactionMemory.Release(_heapBytes);
            _heapBytes = 0;
            _reservation.Release();
        }
    }

    private static long GetHeapBytes(CacheKey[] keys) => keys.Sum(static key => (long)BytesPerKey + key.Bytes.Length);

    private void ExtendLease() => _expiresAt = _node.Time.Now + (long)LeaseDuration.TotalMilliseconds;

    private void Unlock(CacheKey[] keys) =>
        _runner.TransactionLocks.Release(_holder, [.. keys.Select(static key => key.Hash)]);

    // Ending at once is safe, because the coordinator cannot be committing while it waits for a call.
    private PeerResult[] Fail(PeerRequest request, PeerStatus status)
    {
        End();
        var result = new PeerResult(_isHeapBusy ? PeerStatus.Conflict : status);
        return Array.ConvertAll(request.Items, _ => result);
    }

    // Marks the call with the conflicting key, for which the coordinator's next attempt waits first.
    private PeerResult[] DescribeFailure(PeerRequest request, LockRequest locking)
    {
        bool isRefused = locking.State is LockState.Refused;
        if (isRefused) End();
        return Array.ConvertAll(request.Items, item =>
        {
            bool hasConflict = isRefused && item.Procedure!.Keys.Any(key => key.Hash == locking.ConflictingKey);
            return new PeerResult(hasConflict ? PeerStatus.Conflict : PeerStatus.Locked);
        });
    }

    // A slot has migrated while the calls waited for its locks. The coordinator repeats them, and is then redirected.
    private PeerResult[] RefuseMovedKeys(PeerRequest request, CacheKey[] added)
    {
        if (!EndIfExpired()) Unlock(added);
        return Array.ConvertAll(request.Items, static _ => new PeerResult(PeerStatus.Locked));
    }

    // Only an irrevocable transaction needs a pause. Returns false if the migration goes first, or has sealed a key.
    private bool TryPauseHandOver(TransactionTicket ticket, CacheKey[] keys)
    {
        if (_mode is not TransactionMode.Irrevocable) return true;
        ISlotCoordinator slots = _views.Current.Coordinator!;
        lock (_lock)
        {
            if (_hasEnded) return false;
            if (!_pausesHandOver && !slots.TryPauseHandOver(ticket.Id)) return false;
            _pausesHandOver = true;
        }

        return keys.All(key => slots.Owns(key.Slot));
    }

    private bool TryAddKeysLocked(CacheKey[] keys)
    {
        foreach (CacheKey key in keys) _stamps.TryAdd(key, null);
        if (_checkedView?.IsServingAll(keys) is false) _checkedView = null;
        return TryReserveHeap(GetHeapBytes(keys));
    }

    private void ReleaseKeysLocked()
    {
        CacheKey[] keys = [.. _releasableKeys];
        _releasableKeys.Clear();
        foreach (CacheKey key in keys) _stamps.Remove(key);
        _node.TransactionMemory.Release(GetHeapBytes(keys));
        _heapBytes -= GetHeapBytes(keys);
        Unlock(keys);
    }

    private PeerResult[] RunAllLocked(PeerRequest request, WriteSequence sequence, long maxReplyBytes)
    {
        _holder.EntryTime = Math.Min(_holder.EntryTime, _node.EntryTime.Now);
        var results = new PeerResult[request.Items.Length];
        long replyBytes = 0;
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = replyBytes < maxReplyBytes ? RunLocked(request.Items[i], sequence) : new(PeerStatus.NotSent);
            replyBytes += results[i].Value.Length;
            PeerStatus status = results[i].Status;
            if (status is PeerStatus.Executed) _callCount++;
            if (status is PeerStatus.Conflict or PeerStatus.TooLarge or PeerStatus.OutOfMemory)
            {
                return Fail(request, status);
            }
        }

        return results;
    }

    private PeerResult RunLocked(PeerItem item, WriteSequence sequence)
    {
        CacheKey[] keys = item.Procedure!.Keys;
        if (_mode is TransactionMode.Irrevocable)
        {
            return RunAt(keys, sequence, store => _runner.Invoke(item, store, view: store));
        }

        PeerResult result = RunAt(keys, sequence: null, store =>
        {
            _buffer.Attach(store);
            if (_mode is TransactionMode.Locking) FreezeExpirations(store, keys);
            if (!AreUnchanged(store, keys)) return new PeerResult(PeerStatus.Conflict);
            return _runner.Invoke(item, store, _mode is TransactionMode.Locking ? _buffer : store);
        });
        _holder.BlocksReads |= _buffer.Writes.Count > 0;
        foreach (CacheKey key in keys)
        {
            if (_buffer.Find(key.Bytes.Span) is not { } write) continue;
            if (_reservation.Add(write) is not WriteStatus.Stored and var refusal) return WriteRules.Refused(refusal);
        }

        return result;
    }

    // The transaction must not revive an entry, or a field of a hash, that a reader has seen expire.
    private void FreezeExpirations(ProcedureContext store, CacheKey[] keys)
    {
        foreach (CacheKey key in keys.Where(key => _stamps.GetValueOrDefault(key) is null))
        {
            store.TryPeek(key.Bytes.Span, out ProcedureEntry entry);
            if (entry.Attributes is { ExpiresAt: 0, TimeToIdle: 0, Type: not EntryType.Hash }) continue;
            _holder.BlocksReads = true;
            _lockTimes[key.Hash] = _node.EntryTime.Now;
            long expiresAt = entry.Attributes.ExpiresAt;
            if (expiresAt != 0 && expiresAt <= _lockTimes[key.Hash]) _buffer.Remove(key.Bytes.Span);
        }

        foreach (CacheKey key in keys)
        {
            if (_lockTimes.TryGetValue(key.Hash, out long time)) store.SetLockTime(key.Bytes.Span, time);
        }
    }

    // Evictions, clears and loads do not wait for locks, and an optimistic transaction has none.
    private bool AreUnchanged(ProcedureContext store, CacheKey[] keys)
    {
        bool isOptimistic = _mode is TransactionMode.Optimistic;
        foreach (CacheKey key in keys)
        {
            if (isOptimistic && _runner.TransactionLocks.BlocksRead(key.Hash)) return false;
            store.TryPeek(key.Bytes.Span, out ProcedureEntry entry);
            ulong stamp = isOptimistic ? store.GetChangeStamp(key.Bytes.Span) : entry.Version;
            if (!_stamps.TryGetValue(key, out ulong? first) || (first ?? stamp) != stamp) return false;
            _stamps[key] = stamp;
        }

        return true;
    }

    private PeerStatus ValidateLocked()
    {
        CacheKey[] keys = _mode is TransactionMode.Optimistic ? [.. _stamps.Keys] : [];
        bool isUnchanged = RunAt(keys, sequence: null, store => AreUnchanged(store, keys));
        return isUnchanged && !HasLostSlot() ? PeerStatus.Executed : PeerStatus.Conflict;
    }

    private PeerStatus ApplyLocked(List<WriteSequence> sequences)
    {
        if (_buffer.Writes.Count == 0) return PeerStatus.Executed;
        CacheKey[] keys = [.. _buffer.Writes.Select(static write => write.Key)];
        return RunAt(keys, sequences[0], store =>
        {
            // An eviction or a clear since the call counts as a later delete, so that no invalidated data returns.
            foreach (BufferedWrite write in _buffer.Writes)
            {
                if (write.Stored is not null && !store.TryPeek(write.Key.Bytes.Span, out _)) write.Entry = null;
            }

            _reservation.Release();
            return _buffer.TryCommit(store) ? PeerStatus.Executed : PeerStatus.OutOfMemory;
        });
    }

    private T RunAt<T>(CacheKey[] keys, WriteSequence? sequence, Func<ProcedureContext, T> step) =>
        _runner.RunAt(_holder.EntryTime, keys, sequence, step);

    private bool TryReserveHeap(long bytes)
    {
        MemoryBudget budget = _node.TransactionMemory;
        bool isReserved = _mode is TransactionMode.Irrevocable
            ? budget.TryReserveUpTo(bytes, 2 * budget.MaxBytes)
            : budget.TryReserve(bytes) || budget.TryReserveAlone(bytes, _heapBytes);
        if (isReserved) _heapBytes += bytes;
        else _isHeapBusy = _heapBytes + bytes <= budget.MaxBytes;
        return isReserved;
    }
}
