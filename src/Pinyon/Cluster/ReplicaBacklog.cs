using System.Diagnostics;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>
/// Queues the writes that one member has missed (hints), for all groups, and retries them until the member accepts
/// them. This implements hinted handoff.
/// </summary>
/// <param name="replica">The link to the member that is to receive the writes.</param>
/// <param name="time">The time provider for the delay between retries.</param>
internal sealed class ReplicaBacklog(MemberLink replica, TimeProvider time)
{
    // A write is acknowledged even if a replica is unreachable or has a different view. That replica is then stale: if
    // it became the owner, it would serve the overwritten value. This queue therefore sends the key's current state
    // until the replica accepts it. It continues even if this node has since migrated the slot, possibly to that same
    // member.
    //
    // The queue stores keys, not values, and only the latest write of each key. It holds at most 65,536 keys or 8 MB of
    // keys. Further hints are dropped, and those keys stay stale until ReplicaRefill has resynced the member.

    private const int MaxWaiting = 65_536;
    private const int MaxKeys = 512;

    /// <summary>
    /// The maximum total size of the queued keys, in bytes. A single key can be up to 65,535 bytes long.
    /// </summary>
    private const long MaxWaitingBytes = 8 << 20;

    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly Dictionary<(IReplicaSource Source, CacheKey Key), ReplicaWrite> _waiting = [];
    private readonly HashSet<int> _owed = [];
    private readonly Dictionary<IReplicaSource, ulong> _owedSince = [];
    private readonly HashSet<int> _forHolder = [];
    private ulong _firstForHolder = ulong.MaxValue;
    private (IReplicaSource? Source, List<ReplicaWrite> Writes) _sending = (null, []);
    private long _waitingBytes;
    private long _forgotten;
    private long _reported;
    private volatile bool _isSending;
    private bool _isRefused;
    private bool _isEnded;
    private ReplicaBacklog? _successor;

    /// <summary>
    /// A counter that increases whenever the member needs another resync, because a hint was dropped or slots were
    /// scheduled for resync. A resync is complete only if the counter did not change while it ran.
    /// </summary>
    public long Forgotten
    {
        get
        {
            lock (_lock) return _forgotten;
        }
    }

    /// <summary>
    /// The slots that must be resynced to the member, either because a fallback write did not fit in this queue, or
    /// because the member restarted and needs the replicas stored on this node.
    /// </summary>
    public SlotSet Owed
    {
        get
        {
            lock (_lock) return _owed.Count == 0 ? SlotSet.Empty : SlotSet.All.Where(_owed.Contains);
        }
    }

    /// <summary>
    /// The slots and the lowest version of the fallback writes that still have to reach their slots' current owner.
    /// This node must retain those entries until all hints and resyncs have been delivered.
    /// </summary>
    public (SlotSet Slots, ulong Since) ForHolder
    {
        get
        {
            lock (_lock) return (_forHolder.Count == 0 ? SlotSet.Empty : SlotSet.Of(_forHolder), _firstForHolder);
        }
    }

    /// <summary>Whether no hints are queued or being sent.</summary>
    public bool IsEmpty => !_isSending;

    /// <summary>Whether the member has caught up: no hints are queued and no slots are waiting for a resync.</summary>
    public bool IsSettled => IsEmpty && Owed.IsEmpty;

    /// <summary>Whether the queue has reached one sixteenth of its capacity, in keys or in bytes.</summary>
    public bool IsLong
    {
        get
        {
            lock (_lock) return _waiting.Count >= MaxWaiting / 16 || _waitingBytes >= MaxWaitingBytes / 16;
        }
    }

    /// <summary>
    /// Whether the member failed to accept some hints of the latest batch. If so, the queue may never drain.
    /// </summary>
    public bool IsRefused
    {
        get
        {
            lock (_lock) return _isRefused;
        }
    }

    /// <summary>
    /// Queues hints for the member and starts sending them. If the queue has been closed, the hints are rerouted
    /// instead.
    /// </summary>
    public void Add(IReplicaSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        bool isEnded;
        bool isFirst = false;
        lock (_lock)
        {
            isEnded = _isEnded;
            if (!isEnded)
            {
                foreach (ReplicaWrite write in writes) KeepLocked(source, write);
                isFirst = !_isSending && _waiting.Count > 0;
                _isSending |= isFirst;
            }
        }

        if (isEnded) Reroute(source, writes);
        if (isFirst) _ = SendAllAsync();
    }

    /// <summary>
    /// Schedules a resync that sends the member one group's entries in <paramref name="slots"/>, limited to versions of
    /// at least <paramref name="since"/>.
    /// </summary>
    public void Owe(IReplicaSource source, SlotSet slots, ulong since)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            _forgotten++; // Prevents a resync that is already running from marking these slots as done.
            _owed.UnionWith(slots.Slots());
            _forHolder.UnionWith(slots.Slots());
            _owedSince[source] = Math.Min(since, _owedSince.GetValueOrDefault(source, ulong.MaxValue));
            _firstForHolder = Math.Min(since, _firstForHolder);
        }

        replica.NoteBehind();
    }

    /// <summary>
    /// Returns the lowest version that the pending resync must send for a group, or <see cref="ulong.MaxValue"/> if the
    /// group needs no resync.
    /// </summary>
    public ulong OwedSince(IReplicaSource source)
    {
        lock (_lock) return _owedSince.GetValueOrDefault(source, ulong.MaxValue);
    }

    /// <summary>
    /// Marks the pending resync as complete, unless hints were dropped or more slots were scheduled while it ran.
    /// </summary>
    /// <param name="forgotten">The value of <see cref="Forgotten"/> when the resync started.</param>
    public void Settle(long forgotten)
    {
        lock (_lock)
        {
            if (forgotten != _forgotten) return;
            _owed.Clear();
            _owedSince.Clear();
            ClearForHolderIfSettledLocked();
        }
    }

    /// <summary>
    /// Closes the queue because the member has left or restarted, and reroutes the pending hints and resyncs.
    /// </summary>
    /// <param name="successor">
    /// The hint queue of the member's new process, which receives all pending and future hints. If null, fallback
    /// writes are redirected to their slots' new owners, and other hints are dropped.
    /// </param>
    public void End(ReplicaBacklog? successor = null)
    {
        (IReplicaSource Source, ReplicaWrite Write)[] left;
        KeyValuePair<IReplicaSource, ulong>[] owed;
        lock (_lock)
        {
            owed = [.. _owedSince];
            left =
            [
                .. _sending.Writes.Select(write => (_sending.Source!, write)),
                .. _waiting.Select(waiting => (waiting.Key.Source, waiting.Value)),
            ];
            _waiting.Clear();
            _waitingBytes = 0;
            _isEnded = true;
            _successor = successor;
        }

        foreach ((IReplicaSource source, ulong since) in owed)
        {
            if (successor is null) source.Redirect(Owed, since);
            else successor.Owe(source, Owed, since);
        }

        foreach (var same in left.GroupBy(each => each.Source, each => each.Write))
        {
            Reroute(same.Key, [.. same]);
        }
    }

    private void Reroute(IReplicaSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        if (_successor is null) source.Redirect([.. writes.Where(static write => write.IsForHolder)]);
        else _successor.Add(source, writes);
    }

    private void ClearForHolderIfSettledLocked()
    {
        if (_isSending || _owed.Count > 0) return;
        _forHolder.Clear();
        _firstForHolder = ulong.MaxValue;
    }

    private async Task SendAllAsync()
    {
        // This background loop must not become part of the trace of the request that started it.
        Activity.Current = null;
        await Task.Yield(); // Leave the caller's stack, because the caller may hold a key's lock.
        while (Next(out IReplicaSource? source) is { Count: > 0 } writes)
        {
            IReadOnlyList<ReplicaWrite> left = writes;
            try
            {
                left = await source!.CatchUpAsync(replica, writes);
            }
            catch (Exception)
            {
                // After any failure, the whole batch is queued again below.
            }

            lock (_lock)
            {
                _isRefused = left.Count > 0;
                _sending = (null, []);
                if (_isEnded) continue; // Closing the queue has already rerouted this batch.
                foreach (ReplicaWrite write in left) KeepLocked(source!, write);
            }

            if (left.Count > 0) await Task.Delay(RetryAfter, time);
        }

        long forgotten = Forgotten;
        if (Interlocked.Exchange(ref _reported, forgotten) != forgotten) replica.NoteBehind();
    }

    private void KeepLocked(IReplicaSource source, in ReplicaWrite write)
    {
        if (write.IsForHolder)
        {
            _forHolder.Add(write.Key.Slot);
            _firstForHolder = Math.Min(_firstForHolder, write.Version);
        }

        if (_waiting.TryGetValue((source, write.Key), out ReplicaWrite known))
        {
            // Concurrent writers can add their hints out of order, so keep the higher version.
            ReplicaWrite last = write.Version >= known.Version ? write : known;
            _waiting[(source, write.Key)] = last with { IsForHolder = write.IsForHolder || known.IsForHolder };
            return;
        }

        long bytes = _waitingBytes + write.Key.Bytes.Length;
        if (_waiting.Count == MaxWaiting || bytes > MaxWaitingBytes)
        {
            _forgotten++;
            if (!write.IsInstead) return;
            _owed.Add(write.Key.Slot);
            _owedSince[source] = Math.Min(write.Version, _owedSince.GetValueOrDefault(source, ulong.MaxValue));
            return;
        }

        _waitingBytes = bytes;
        _waiting.Add((source, write.Key), write);
    }

    private List<ReplicaWrite> Next(out IReplicaSource? source)
    {
        lock (_lock)
        {
            IReplicaSource? first = _waiting.Keys.Select(waiting => waiting.Source).FirstOrDefault();
            List<ReplicaWrite> next = [.. _waiting
                .Where(waiting => waiting.Key.Source == first)
                .Take(MaxKeys)
                .Select(waiting => waiting.Value)];
            foreach (ReplicaWrite write in next)
            {
                _waiting.Remove((first!, write.Key));
                _waitingBytes -= write.Key.Bytes.Length;
            }

            source = first;
            _sending = (first, next);
            _isSending = next.Count > 0;
            ClearForHolderIfSettledLocked();
            return next;
        }
    }
}
