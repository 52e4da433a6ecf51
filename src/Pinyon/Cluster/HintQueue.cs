using System.Diagnostics;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>
/// Queues the writes that one member has missed (hints), for all groups, and retries them until the member accepts
/// them. This implements hinted handoff.
/// </summary>
/// <param name="replica">The link to the member that is to receive the writes.</param>
/// <param name="time">The time provider for the delay between retries.</param>
internal sealed class HintQueue(MemberLink replica, TimeProvider time)
{
    // A write is acknowledged even if a replica is unreachable or has a different view. That replica is then stale: if
    // it became the owner, it would serve the overwritten value. This queue therefore sends the key's current state
    // until the replica accepts it. It continues even if this node has since migrated the slot, possibly to that same
    // member.
    //
    // The queue stores keys, not values, and only the latest write of each key. It holds at most 65,536 keys or 8 MB of
    // keys. Further hints are dropped, and those keys stay stale until ReplicaResync has resynced the member.

    private const int MaxQueuedKeys = 65_536;
    private const int MaxKeysPerBatch = 512;

    /// <summary>
    /// The maximum total size of the queued keys, in bytes. A single key can be up to 65,535 bytes long.
    /// </summary>
    private const long MaxQueuedBytes = 8 << 20;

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
    /// A counter that increases whenever the member needs another resync, because a hint was dropped or slots were
    /// scheduled for resync. A resync is complete only if the counter did not change while it ran.
    /// </summary>
    public long ResyncGeneration
    {
        get
        {
            lock (_lock) return _resyncGeneration;
        }
    }

    /// <summary>
    /// The slots that must be resynced to the member, either because a fallback write did not fit in this queue, or
    /// because the member restarted and needs the replicas stored on this node.
    /// </summary>
    public SlotSet ResyncSlots
    {
        get
        {
            lock (_lock) return _resyncSlots.Count == 0 ? SlotSet.Empty : SlotSet.All.Where(_resyncSlots.Contains);
        }
    }

    /// <summary>
    /// The slots and the lowest version of the fallback writes that still have to reach their slots' current owner.
    /// This node must retain those entries until all hints and resyncs have been delivered.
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

    /// <summary>Whether no hints are queued or being sent.</summary>
    public bool IsEmpty => !_isSending;

    /// <summary>Whether the member has caught up: no hints are queued and no slots are waiting for a resync.</summary>
    public bool IsCaughtUp => IsEmpty && ResyncSlots.IsEmpty;

    /// <summary>Whether the queue has reached one sixteenth of its capacity, in keys or in bytes.</summary>
    public bool IsBackedUp
    {
        get
        {
            lock (_lock) return _hints.Count >= MaxQueuedKeys / 16 || _queuedBytes >= MaxQueuedBytes / 16;
        }
    }

    /// <summary>
    /// Whether the member failed to accept some hints of the latest batch. If so, the queue may never drain.
    /// </summary>
    public bool LastBatchFailed
    {
        get
        {
            lock (_lock) return _lastBatchFailed;
        }
    }

    /// <summary>
    /// Queues hints for the member and starts sending them. If the queue has been closed, the hints are rerouted
    /// instead.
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
    /// Schedules a resync that sends the member one group's entries in <paramref name="slots"/>, limited to versions of
    /// at least <paramref name="minVersion"/>.
    /// </summary>
    public void ScheduleResync(IReplicationSource source, SlotSet slots, ulong minVersion)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            _resyncGeneration++; // Prevents a resync that is already running from marking these slots as done.
            _resyncSlots.UnionWith(slots.Slots());
            _slotsForOwner.UnionWith(slots.Slots());
            _resyncMinVersions[source] =
                Math.Min(minVersion, _resyncMinVersions.GetValueOrDefault(source, ulong.MaxValue));
            _minVersionForOwner = Math.Min(minVersion, _minVersionForOwner);
        }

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
    /// Closes the queue because the member has left or restarted, and reroutes the pending hints and resyncs.
    /// </summary>
    /// <param name="successor">
    /// The hint queue of the member's new process, which receives all pending and future hints. If null, fallback
    /// writes are redirected to their slots' new owners, and other hints are dropped.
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
        // This background loop must not become part of the trace of the request that started it.
        Activity.Current = null;
        await Task.Yield(); // Leave the caller's stack, because the caller may hold a key's lock.
        while (DequeueBatch(out IReplicationSource? source) is { Count: > 0 } writes)
        {
            IReadOnlyList<ReplicaWrite> undelivered = writes;
            try
            {
                undelivered = await source!.SendHintsAsync(replica, writes);
            }
            catch (Exception)
            {
                // After any failure, the whole batch is queued again below.
            }

            lock (_lock)
            {
                _lastBatchFailed = undelivered.Count > 0;
                _sending = (null, []);
                if (_isClosed) continue; // Closing the queue has already rerouted this batch.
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
                last with { IsForCurrentOwner = write.IsForCurrentOwner || known.IsForCurrentOwner };
            return;
        }

        long bytes = _queuedBytes + write.Key.Bytes.Length;
        if (_hints.Count == MaxQueuedKeys || bytes > MaxQueuedBytes)
        {
            _resyncGeneration++;
            if (!write.IsFallbackWrite) return;
            _resyncSlots.Add(write.Key.Slot);
            _resyncMinVersions[source] =
                Math.Min(write.Version, _resyncMinVersions.GetValueOrDefault(source, ulong.MaxValue));
            return;
        }

        _queuedBytes = bytes;
        _hints.Add((source, write.Key), write);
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
