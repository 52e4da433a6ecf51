using System.Diagnostics;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>
/// Queues the writes that one member has missed (hints), for all groups, and retries them until the member accepts
/// them. This implements hinted handoff.
/// </summary>
/// <param name="replica">The link to the member that is to receive the writes.</param>
/// <param name="memory">Limits the number and the total size of the queued keys.</param>
/// <param name="time">The time provider for the delay between retries.</param>
internal sealed class HintQueue(MemberLink replica, MemoryPlan memory, TimeProvider time)
{
    // A write is acknowledged even if a replica is unreachable or has a different view. That replica is then stale: if
    // it became the owner, it would serve the overwritten value. This queue therefore keeps sending the key's current
    // state until the replica accepts it, even if this node no longer owns the key.
    //
    // The queue stores keys, not values, and only the latest write of each key. It holds at most 65,536 keys or 8 MB of
    // keys. Further writes are not queued, and those keys stay stale until ReplicaResync has sent the member all
    // entries again. Each key is copied, because it is usually a slice of a request that also contains the value.

    private const int MaxKeysPerBatch = 512;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly Dictionary<(IReplicationSource Source, CacheKey Key), ReplicaWrite> _hints = [];
    private readonly HashSet<int> _resyncSlots = [];
    private readonly Dictionary<IReplicationSource, ulong> _resyncMinVersions = [];
    private readonly HashSet<int> _slotsForOwner = [];
    private ulong _minVersionForOwner = ulong.MaxValue;
    private (IReplicationSource? Source, List<ReplicaWrite> Writes) _sending = (null, []);
    private long _queuedBytes;
    private long _resyncGeneration;
    private long _reportedGeneration;
    private volatile bool _isSending;
    private bool _lastBatchFailed;
    private bool _isClosed;
    private HintQueue? _successor;

    /// <summary>
    /// A counter that increases whenever the member needs another resync (a transfer of all entries of some slots), for
    /// example because this queue overflowed. A resync is complete only if the counter did not change while it ran.
    /// </summary>
    public long ResyncGeneration
    {
        get
        {
            lock (_lock) return _resyncGeneration;
        }
    }

    /// <summary>
    /// The slots whose entries must all be sent to the member. A slot is added when the hint queue has no space for
    /// a write that this node accepted while the member was unreachable, or when the member has restarted and needs the
    /// replicas that this node stores.
    /// </summary>
    public SlotSet ResyncSlots
    {
        get
        {
            lock (_lock) return _resyncSlots.Count == 0 ? SlotSet.Empty : SlotSet.All.Where(_resyncSlots.Contains);
        }
    }

    /// <summary>
    /// The slots and the lowest version of the writes that this node accepted as a fallback node and must still deliver
    /// to their owner. This node must not discard those entries until they have been delivered.
    /// </summary>
    public (SlotSet Slots, ulong Since) PendingForOwner
    {
        get
        {
            lock (_lock)
            {
                return (_slotsForOwner.Count == 0 ? SlotSet.Empty : SlotSet.Of(_slotsForOwner), _minVersionForOwner);
            }
        }
    }

    /// <summary>Whether no missed writes (hints) are queued for the member or being sent to it.</summary>
    public bool IsEmpty => !_isSending;

    /// <summary>
    /// Whether the member has received everything that it missed: no single writes (hints) are queued, and no whole
    /// slots are waiting to be sent (resync).
    /// </summary>
    public bool IsCaughtUp => IsEmpty && ResyncSlots.IsEmpty;

    /// <summary>Whether the queue has reached one sixteenth of its capacity, in keys or in bytes.</summary>
    public bool IsBackedUp
    {
        get
        {
            lock (_lock) return _hints.Count >= memory.QueueKeys / 16 || _queuedBytes >= memory.QueueBytes / 16;
        }
    }

    /// <summary>
    /// Whether the member failed to accept some writes of the latest batch. If so, the queue may never become empty.
    /// </summary>
    public bool LastBatchFailed
    {
        get
        {
            lock (_lock) return _lastBatchFailed;
        }
    }

    /// <summary>
    /// Queues writes that the member has missed, and starts sending them. If the queue has been closed, the writes are
    /// passed on as <see cref="Close"/> describes.
    /// </summary>
    public void Add(IReplicationSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        bool isClosed;
        bool startsSending = false;
        lock (_lock)
        {
            isClosed = _isClosed;
            if (!isClosed)
            {
                foreach (ReplicaWrite write in writes) AddLocked(source, write);
                startsSending = !_isSending && _hints.Count > 0;
                _isSending |= startsSending;
            }
        }

        if (isClosed) Reroute(source, writes);
        if (startsSending) _ = SendAllAsync();
    }

    /// <summary>
    /// Schedules a resync, which sends the member all of one group's entries in <paramref name="slots"/> that have a
    /// version of at least <paramref name="minVersion"/>.
    /// </summary>
    public void ScheduleResync(IReplicationSource source, SlotSet slots, ulong minVersion)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            // Increment the generation, so that a resync that is already running does not mark these slots as done.
            _resyncGeneration++;
            _resyncSlots.UnionWith(slots.Slots());
            _slotsForOwner.UnionWith(slots.Slots());
            _resyncMinVersions[source] =
                Math.Min(minVersion, _resyncMinVersions.GetValueOrDefault(source, ulong.MaxValue));
            _minVersionForOwner = Math.Min(minVersion, _minVersionForOwner);
        }

        replica.NotifyResyncNeeded();
    }

    /// <summary>Records that the member lacks entries that it should store as a replica, and needs a resync.</summary>
    public void RequireResync()
    {
        lock (_lock) _resyncGeneration++;
        replica.NotifyResyncNeeded();
    }

    /// <summary>
    /// Returns the lowest version that the pending resync must send for a group, or <see cref="ulong.MaxValue"/> if the
    /// group needs no resync.
    /// </summary>
    public ulong GetResyncMinVersion(IReplicationSource source)
    {
        lock (_lock) return _resyncMinVersions.GetValueOrDefault(source, ulong.MaxValue);
    }

    /// <summary>
    /// Marks the pending resync as complete, unless hints were dropped or more slots were scheduled while it ran.
    /// </summary>
    /// <param name="generation">The value of <see cref="ResyncGeneration"/> when the resync started.</param>
    public void CompleteResync(long generation)
    {
        lock (_lock)
        {
            if (generation != _resyncGeneration) return;
            _resyncSlots.Clear();
            _resyncMinVersions.Clear();
            ClearPendingForOwnerIfCaughtUpLocked();
        }
    }

    /// <summary>
    /// Closes the queue because the member has left or restarted, and passes on the writes and whole slots that are
    /// still waiting to be sent to it.
    /// </summary>
    /// <param name="successor">
    /// If the member has restarted, the queue for its new process, which takes over everything. If null, the data that
    /// this node stored on the member's behalf goes to the slots' new owners, and the writes that the member missed
    /// only as a replica are dropped.
    /// </param>
    public void Close(HintQueue? successor = null)
    {
        (IReplicationSource Source, ReplicaWrite Write)[] undelivered;
        KeyValuePair<IReplicationSource, ulong>[] resyncs;
        lock (_lock)
        {
            resyncs = [.. _resyncMinVersions];
            undelivered =
            [
                .. _sending.Writes.Select(write => (_sending.Source!, write)),
                .. _hints.Select(hint => (hint.Key.Source, hint.Value)),
            ];
            _hints.Clear();
            _queuedBytes = 0;
            _isClosed = true;
            _successor = successor;
        }

        foreach ((IReplicationSource source, ulong minVersion) in resyncs)
        {
            if (successor is null) source.Redirect(ResyncSlots, minVersion);
            else successor.ScheduleResync(source, ResyncSlots, minVersion);
        }

        foreach (var sourceWrites in undelivered.GroupBy(each => each.Source, each => each.Write))
        {
            Reroute(sourceWrites.Key, [.. sourceWrites]);
        }
    }

    private void Reroute(IReplicationSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        if (_successor is null) source.Redirect([.. writes.Where(static write => write.IsForCurrentOwner)]);
        else _successor.Add(source, writes);
    }

    private void ClearPendingForOwnerIfCaughtUpLocked()
    {
        if (_isSending || _resyncSlots.Count > 0) return;
        _slotsForOwner.Clear();
        _minVersionForOwner = ulong.MaxValue;
    }

    private async Task SendAllAsync()
    {
        // Clear the current activity, so that this background loop does not become part of the trace of the request
        // that started it.
        Activity.Current = null;
        // Yield, so that the loop does not run synchronously in the caller, which may hold a key's lock.
        await Task.Yield();
        while (DequeueBatch(out IReplicationSource? source) is { Count: > 0 } writes)
        {
            IReadOnlyList<ReplicaWrite> undelivered = writes;
            try
            {
                undelivered = await source!.SendHintsAsync(replica, writes);
            }
            catch (Exception)
            {
                // Ignore the failure: `undelivered` still holds the whole batch, which is queued again below.
            }

            lock (_lock)
            {
                _lastBatchFailed = undelivered.Count > 0;
                _sending = (null, []);
                // Do not queue the batch again if the queue is closed, because Close has already passed it on.
                if (_isClosed) continue;
                foreach (ReplicaWrite write in undelivered) AddLocked(source!, write);
            }

            if (undelivered.Count > 0) await Task.Delay(RetryDelay, time);
        }

        long generation = ResyncGeneration;
        if (Interlocked.Exchange(ref _reportedGeneration, generation) != generation) replica.NotifyResyncNeeded();
    }

    private void AddLocked(IReplicationSource source, in ReplicaWrite write)
    {
        if (write.IsForCurrentOwner)
        {
            _slotsForOwner.Add(write.Key.Slot);
            _minVersionForOwner = Math.Min(_minVersionForOwner, write.Version);
        }

        if (_hints.TryGetValue((source, write.Key), out ReplicaWrite known))
        {
            // Concurrent writers can add their hints out of order, so keep the higher version.
            ReplicaWrite last = write.Version >= known.Version ? write : known;
            _hints[(source, write.Key)] =
                last with { Key = known.Key, IsForCurrentOwner = write.IsForCurrentOwner || known.IsForCurrentOwner };
            return;
        }

        long bytes = _queuedBytes + write.Key.Bytes.Length;
        if (_hints.Count == memory.QueueKeys || bytes > memory.QueueBytes)
        {
            _resyncGeneration++;
            if (!write.IsFallbackWrite) return;
            _resyncSlots.Add(write.Key.Slot);
            _resyncMinVersions[source] =
                Math.Min(write.Version, _resyncMinVersions.GetValueOrDefault(source, ulong.MaxValue));
            return;
        }

        _queuedBytes = bytes;
        CacheKey key = write.Key.Copy();
        _hints.Add((source, key), write with { Key = key });
    }

    private List<ReplicaWrite> DequeueBatch(out IReplicationSource? source)
    {
        lock (_lock)
        {
            IReplicationSource? first = _hints.Keys.Select(hint => hint.Source).FirstOrDefault();
            List<ReplicaWrite> batch = [.. _hints
                .Where(hint => hint.Key.Source == first)
                .Take(MaxKeysPerBatch)
                .Select(hint => hint.Value)];
            foreach (ReplicaWrite write in batch)
            {
                _hints.Remove((first!, write.Key));
                _queuedBytes -= write.Key.Bytes.Length;
            }

            source = first;
            _sending = (first, batch);
            _isSending = batch.Count > 0;
            ClearPendingForOwnerIfCaughtUpLocked();
            return batch;
        }
    }
}
