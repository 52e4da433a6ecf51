using System.Diagnostics.CodeAnalysis;
using Pinyon.Placement;

namespace Pinyon.Replication;

/// <summary>
/// Queues the keys, of all groups, whose current state one member lacks, and sends them in the background until the
/// member has accepted them.
/// </summary>
/// <param name="member">The name of the receiving member.</param>
/// <param name="memory">The limits of the queue.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="onKeysLost">
/// Called, under the stream's lock, before queued keys are dropped for lack of space or after an unexpected failure.
/// </param>
internal sealed class ReplicationStream(string member, MemoryPlan memory, NodeContext node, Action onKeysLost)
{
    // One stream carries loaded entries, writes for which no caller waits, writes to a migrating slot, and the writes
    // that a member misses while it is unreachable (hinted handoff). Existing entries are sent by a scan (SlotScan).
    //
    // The stream stores each key once, without its value. The source decides how to send a key's state, and may
    // send only the changed parts of a large value. Each key is copied, because it is usually a slice of a request
    // that also contains the value. If the keys do not fit, the stream drops them all, and a scan replaces them.

    private const int MaxKeysPerBatch = 512;

    /// <summary>The total key size, in bytes, at which no more keys are added to a batch.</summary>
    private const long MaxKeyBytesPerBatch = 1 << 20;

    /// <summary>
    /// The first delay after a member has refused a whole batch. It doubles with each further refusal.
    /// </summary>
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly OrderedLock _lock = new(LockRank.ReplicationStream);
    private readonly Dictionary<(IReplicationSource Source, CacheKey Key), ReplicaWrite> _writes = [];
    private readonly Queue<(IReplicationSource Source, CacheKey Key)> _order = [];
    private (SlotSet Slots, TaskCompletionSource Completion)? _flush;
    private long _keyBytes;
    private long _dequeuedCount;
    private long _answeredCount;
    private ulong _unsentSince;

    /// <summary>Changes whenever keys are dropped, reordered or queued again, which voids all positions.</summary>
    private int _generation;

    private bool _isSending;
    private bool _isPaused;
    private volatile bool _isBackedUp;

    /// <summary>
    /// Whether the stream has reached one sixteenth of its capacity, so that writers should slow down.
    /// </summary>
    public bool IsBackedUp => _isBackedUp;

    /// <summary>The version of the oldest write that is queued or being sent, or 0 if there is none.</summary>
    public ulong UnsentSince => Volatile.Read(ref _unsentSince);

    /// <summary>Whether no key is queued or being sent.</summary>
    public bool IsEmpty
    {
        get
        {
            using (_lock.Enter()) return !_isSending && _writes.Count == 0;
        }
    }

    /// <summary>Returns the delay before the next attempt, after the given number of consecutive refusals.</summary>
    public static TimeSpan GetRetryDelay(int refusals)
    {
        TimeSpan delay = MinRetryDelay * Math.Pow(2, Math.Min(refusals - 1, 10));
        return delay < MaxRetryDelay ? delay : MaxRetryDelay;
    }

    /// <summary>Queues keys. The caller may hold a key's lock, because nothing is sent on the caller's stack.</summary>
    public void Mark(IReplicationSource source, params ReadOnlySpan<ReplicaWrite> writes)
    {
        using (_lock.Enter())
        {
            foreach (ref readonly ReplicaWrite write in writes) MarkLocked(source, write);
            StartSendingLocked();
        }
    }

    /// <summary>Returns the position after the last queued key, for <see cref="HasDelivered"/>.</summary>
    public (int Generation, long Count) GetEnd()
    {
        using (_lock.Enter()) return (_generation, _dequeuedCount + _order.Count);
    }

    /// <summary>Returns whether the member is known to have answered for all keys before a position.</summary>
    public bool HasDelivered((int Generation, long Count) position)
    {
        using (_lock.Enter())
        {
            return IsEmpty || (position.Generation == _generation && position.Count <= _answeredCount);
        }
    }

    /// <summary>Returns the slot of each queued key.</summary>
    public List<int> GetQueuedSlots()
    {
        using (_lock.Enter()) return [.. _order.Select(queued => queued.Key.Slot)];
    }

    /// <summary>Stops or resumes sending. A paused stream still queues keys.</summary>
    public void SetPaused(bool isPaused)
    {
        using (_lock.Enter())
        {
            _isPaused = isPaused;
            StartSendingLocked();
        }
    }

    /// <summary>Drops the queued keys.</summary>
    public void Clear()
    {
        using (_lock.Enter()) ClearLocked();
    }

    /// <summary>
    /// Completes when the member has accepted all queued keys of the given slots, which must receive no more writes.
    /// The task of an earlier flush never completes after this call.
    /// </summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task FlushAsync(SlotSet slots)
    {
        using (_lock.Enter())
        {
            // Send these keys first, because their slots are not being served.
            (IReplicationSource, CacheKey)[] order = [.. _order.OrderBy(queued => !slots.Contains(queued.Key.Slot))];
            _generation++;
            _order.Clear();
            Array.ForEach(order, _order.Enqueue);
            var completion = new TaskCompletionSource();
            _flush = (slots, completion);
            return !_isSending && TakeCompletedFlushLocked() is not null ? Task.CompletedTask : completion.Task;
        }
    }

    private void MarkLocked(IReplicationSource source, in ReplicaWrite write)
    {
        if (!write.IsCopy && (_unsentSince == 0 || write.Version < _unsentSince)) _unsentSince = write.Version;
        if (_writes.TryGetValue((source, write.Key), out ReplicaWrite queued))
        {
            if (write.Supersedes(queued)) _writes[(source, write.Key)] = write with { Key = queued.Key };
            return;
        }

        if (_writes.Count >= memory.QueueKeys || _keyBytes + write.Key.Bytes.Length > memory.QueueBytes)
        {
            onKeysLost();
            ClearLocked();
            return;
        }

        CacheKey key = write.Key.Copy();
        _writes.Add((source, key), write with { Key = key });
        _order.Enqueue((source, key));
        AddKeyBytesLocked(key.Bytes.Length);
    }

    private void ClearLocked()
    {
        _generation++;
        _unsentSince = 0;
        _writes.Clear();
        _writes.TrimExcess();
        _order.Clear();
        _order.TrimExcess();
        AddKeyBytesLocked(-_keyBytes);
    }

    private void AddKeyBytesLocked(long bytes)
    {
        _keyBytes += bytes;
        _isBackedUp = 16 * _writes.Count >= memory.QueueKeys || 16 * _keyBytes >= memory.QueueBytes;
    }

    private void StartSendingLocked()
    {
        if (_isSending || _isPaused || _writes.Count == 0) return;
        _isSending = true;
        node.Tasks.Run(SendAllAsync);
    }

    private async Task SendAllAsync()
    {
        int refusals = 0;
        while (TakeBatch() is { Count: > 0 } batch)
        {
            refusals = await SendBatchAsync(batch) ? 0 : refusals + 1;
            if (refusals > 0) await Task.Delay(GetRetryDelay(refusals), node.TimeProvider, node.Tasks.Stopping);
        }
    }

    // Queues the refused keys again. Returns false if the member has refused all keys.
    private async Task<bool> SendBatchAsync(List<(IReplicationSource Source, ReplicaWrite Write)> batch)
    {
        int refusedCount = 0;
        try
        {
            foreach (var group in batch.GroupBy(each => each.Source, each => each.Write))
            {
                IReadOnlyList<ReplicaWrite> refused = await group.Key.SendAsync(member, [.. group]);
                refusedCount += refused.Count;
                Mark(group.Key, [.. refused]);
                using (_lock.Enter()) _generation += refused.Count;
            }
        }
        catch (Exception exception)
        {
            // An unexpected failure, such as a full heap, must not stop the stream. A scan replaces the lost batch.
            BackgroundTasks.BackgroundTaskFailed(node.Logger, exception);
            using (_lock.Enter()) onKeysLost();
            return false;
        }

        return refusedCount < batch.Count;
    }

    // Also completes the flush, because no key is in flight between two batches.
    private List<(IReplicationSource Source, ReplicaWrite Write)> TakeBatch()
    {
        List<(IReplicationSource Source, ReplicaWrite Write)> batch = [];
        TaskCompletionSource? flush;
        using (_lock.Enter())
        {
            flush = TakeCompletedFlushLocked();
            long bytes = 0;
            while (!_isPaused && _order.Count > 0 && batch.Count < MaxKeysPerBatch && bytes < MaxKeyBytesPerBatch)
            {
                (IReplicationSource Source, CacheKey Key) next = _order.Dequeue();
                _writes.Remove(next, out ReplicaWrite write);
                batch.Add((next.Source, write));
                bytes += next.Key.Bytes.Length;
            }

            // The keys that remain were queued after these.
            if (batch.Count == 0 && _order.Count == 0) _unsentSince = 0;
            if (batch.Count > 0 && _unsentSince != 0)
            {
                _unsentSince = Math.Max(_unsentSince, batch.Min(static each => each.Write.Version));
            }

            AddKeyBytesLocked(-bytes);
            _answeredCount = _dequeuedCount;
            _dequeuedCount += batch.Count;
            _isSending = batch.Count > 0;
        }

        flush?.SetResult();
        return batch;
    }

    private TaskCompletionSource? TakeCompletedFlushLocked()
    {
        if (_flush is not { } flush || _order.Any(queued => flush.Slots.Contains(queued.Key.Slot))) return null;
        _flush = null;
        return flush.Completion;
    }
}

/// <summary>
/// Sends one group's entries on behalf of a <see cref="ReplicationStream"/>. The stream holds only keys, and the source
/// reads their current state when it sends them.
/// </summary>
internal interface IReplicationSource
{
    /// <summary>Sends a member the state of some keys, unless the member no longer needs them.</summary>
    /// <returns>The writes that the member did not accept or answer, which must be retried.</returns>
    Task<IReadOnlyList<ReplicaWrite>> SendAsync(string member, IReadOnlyList<ReplicaWrite> writes);
}
