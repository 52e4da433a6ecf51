using System.Diagnostics;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>Writes that one replica has missed, of all groups, until it has them (R9).</summary>
/// <param name="replica">The member that should keep them too.</param>
/// <param name="time">Where the time between two attempts comes from.</param>
internal sealed class ReplicaBacklog(MemberLink replica, TimeProvider time)
{
    // A write is acknowledged without a replica that cannot be reached or sees another view. From then on the replica
    // is behind: if it became the owner, what the write has replaced would be found again. So it is sent the key's
    // state until it answers, also when this node has given the slot away in the meantime, to that very member perhaps.
    //
    // Keys wait here, not values: 65,536 of them, or 8 MB. Of each key only the last write counts. If there are too
    // many, the others are forgotten: those keys are behind until ReplicaRefill has brought the replica everything.

    private const int MaxWaiting = 65_536;
    private const int MaxKeys = 512;

    /// <summary>Of the keys that wait; one has up to 65,535.</summary>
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

    /// <summary>Grows whenever the member needs a new pass: a key found no room, or slots became owed.</summary>
    public long Forgotten
    {
        get
        {
            lock (_lock) return _forgotten;
        }
    }

    /// <summary>Slots that the member must get by a pass: a stand-in's write found no room here (R6), or the member has
    /// restarted and needs this node's replicas (R9).</summary>
    public SlotSet Owed
    {
        get
        {
            lock (_lock) return _owed.Count == 0 ? SlotSet.Empty : SlotSet.All.Where(_owed.Contains);
        }
    }

    /// <summary>The slots and the lowest version of the writes for a holder, until the backlog is settled. This node
    /// has to keep their entries.</summary>
    public (SlotSet Slots, ulong Since) ForHolder
    {
        get
        {
            lock (_lock) return (_forHolder.Count == 0 ? SlotSet.Empty : SlotSet.Of(_forHolder), _firstForHolder);
        }
    }

    /// <summary>Whether no write waits.</summary>
    public bool IsEmpty => !_isSending;

    /// <summary>Whether no write waits, and no slot is <see cref="Owed"/>.</summary>
    public bool IsSettled => IsEmpty && Owed.IsEmpty;

    /// <summary>Whether a sixteenth of its room is taken.</summary>
    public bool IsLong
    {
        get
        {
            lock (_lock) return _waiting.Count >= MaxWaiting / 16 || _waitingBytes >= MaxWaitingBytes / 16;
        }
    }

    /// <summary>Whether the replica did not take all that it was sent last: it may never take the rest.</summary>
    public bool IsRefused
    {
        get
        {
            lock (_lock) return _isRefused;
        }
    }

    public void Add(IReplicaSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        bool isEnded, isFirst = false;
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

    /// <summary>Makes the entries of a group in some slots <see cref="Owed"/> to their holder, from a version on.
    /// </summary>
    public void Owe(IReplicaSource source, SlotSet slots, ulong since)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            _forgotten++;   // a pass that is under way must not settle these slots
            _owed.UnionWith(slots.Slots());
            _forHolder.UnionWith(slots.Slots());
            _owedSince[source] = Math.Min(since, _owedSince.GetValueOrDefault(source, ulong.MaxValue));
            _firstForHolder = Math.Min(since, _firstForHolder);
        }

        replica.NoteBehind();
    }

    /// <summary>The lowest version that is <see cref="Owed"/> of a group; the highest possible if none is.</summary>
    public ulong OwedSince(IReplicaSource source)
    {
        lock (_lock) return _owedSince.GetValueOrDefault(source, ulong.MaxValue);
    }

    /// <summary>The member has all that was <see cref="Owed"/>, unless further writes were forgotten since.</summary>
    /// <param name="forgotten"><see cref="Forgotten"/> when it began to get them.</param>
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

    /// <summary>Sends nothing more: the member is gone.</summary>
    /// <param name="successor">That of the instance which has its name and slots now: it gets what waits, and what is
    /// added later. Null: what is for a holder is redirected, and the rest is dropped.</param>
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
        Activity.Current = null;   // it serves many callers, so its calls belong to no caller's trace
        await Task.Yield();   // the caller may hold a key's lock
        while (Next(out IReplicaSource? source) is { Count: > 0 } writes)
        {
            IReadOnlyList<ReplicaWrite> left = writes;
            try
            {
                left = await source!.CatchUpAsync(replica, writes);
            }
            catch (Exception)
            {
                // Whatever it was, these are still missed.
            }

            lock (_lock)
            {
                _isRefused = left.Count > 0;
                _sending = (null, []);
                if (_isEnded) continue;   // End has rerouted them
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
            ReplicaWrite last = write.Version >= known.Version ? write : known;   // writers overtake each other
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
