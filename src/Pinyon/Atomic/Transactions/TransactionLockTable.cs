using System.Collections.Concurrent;

namespace Pinyon.Transactions;

/// <summary>
/// Decides who holds the lock of each key of a group at one owner. It is a state machine without I/O. Only
/// <see cref="FindHolders"/>, <see cref="IsEmpty"/> and <see cref="IsPaused"/> are thread-safe.
/// </summary>
/// <param name="onDecided">Called when a request leaves the state <see cref="LockState.Waiting"/>.</param>
internal sealed class TransactionLockTable(Action<LockRequest> onDecided)
{
    // A script locks a key when it first uses it, so locks cannot be taken in a fixed order. Deadlocks are prevented
    // by wait-die instead: a transaction that holds locks waits only for younger ones, so waits form no cycle, even
    // across owners. Otherwise it is refused, releases its locks, and starts again with its original age. It
    // eventually is the oldest, which is never refused, and is first in every queue.
    //
    // A request whose holder has no locks waits for anybody. Transactions that start with the same key therefore run
    // in the order of their arrival, without a restart. A single operation on one key waits only for the present
    // holder. It never waits while it blocks another key, so it cannot be a part of a cycle.
    //
    // Unlike wound-wait, wait-die never takes a lock away. An owner that has answered a call is therefore prepared to
    // commit, which saves a round trip.
    //
    // Transactions that only read share their locks. A holder is shared or exclusive for all its keys, so no lock is
    // ever upgraded.
    //
    // New holders pass an entry queue, which is normally empty. They wait there, in the order of their arrival, while
    // one holder has or awaits the whole group, and while the table is paused. That wait can depend on any holder, so
    // it counts as a wait for an older one.
    //
    // Source: Rosenkrantz, Stearns & Lewis, "System Level Concurrency Control for Distributed Database Systems", 1978.

    private readonly ConcurrentDictionary<ulong, LockHolder[]> _holders = new(concurrencyLevel: 1, capacity: 0);

    /// <summary>The waiting requests of each key, oldest first.</summary>
    private readonly Dictionary<ulong, List<LockRequest>> _queues = [];

    private readonly LinkedList<LockRequest> _entryQueue = [];

    /// <summary>The one holder of the whole group, or null.</summary>
    private volatile LockHolder[]? _groupHolders;

    private volatile int _lockCount;
    private volatile bool _isPaused;

    public bool IsEmpty => _lockCount == 0;

    /// <summary>Whether new holders must wait.</summary>
    public bool IsPaused
    {
        get => _isPaused;
        set
        {
            _isPaused = value;
            AdvanceEntryQueue();
        }
    }

    private bool AdmitsHolders => !_isPaused && _groupHolders is null;

    /// <summary>Returns the holders of a key's lock. It neither blocks nor allocates.</summary>
    public LockHolder[] FindHolders(ulong key)
    {
        if (IsEmpty) return [];
        return _groupHolders ?? (_holders.TryGetValue(key, out LockHolder[]? holders) ? holders : []);
    }

    /// <summary>Grants, queues or refuses a request.</summary>
    public void Acquire(LockRequest request)
    {
        bool isOpen = AdmitsHolders && _entryQueue.Count == 0;
        if (!request.Holder.LocksGroup && (isOpen || request.Holder.Keys.Count > 0))
        {
            AcquireKeys(request);
        }
        else if (request.MayWaitForOlder)
        {
            request.Holder.Requests.Add(request);
            _entryQueue.AddLast(request);
            AdvanceEntryQueue();
        }
        else
        {
            Refuse(request, request.Keys.First());
        }
    }

    /// <summary>Withdraws a request, unless it has been decided.</summary>
    public void Cancel(LockRequest request)
    {
        if (request.State is not LockState.Waiting) return;
        if (_entryQueue.Remove(request)) request.Holder.Requests.Remove(request);
        Decide(request, LockState.Cancelled);
        AdvanceEntryQueue();
    }

    /// <summary>Withdraws all requests of a holder, and releases all its locks.</summary>
    public void Release(LockHolder holder)
    {
        while (holder.Requests is [.., var request]) Cancel(request);
        if (_groupHolders?[0] == holder)
        {
            _groupHolders = null;
            _lockCount--;
        }

        Release(holder, [.. holder.Keys]);
    }

    /// <summary>Releases those of the given locks that a holder has.</summary>
    public void Release(LockHolder holder, IReadOnlyCollection<ulong> keys)
    {
        foreach (ulong key in keys)
        {
            if (!holder.Keys.Remove(key)) continue;
            if (_holders[key] is [_, _, ..] holders) _holders[key] = Array.FindAll(holders, each => each != holder);
            else _holders.TryRemove(key, out _);
            _lockCount--;
        }

        GrantFirstWaiters(keys);
        AdvanceEntryQueue();
    }

    // A reader that waits behind a brief holder also waits for the older readers that the brief holder waits for.
    private static bool MustYield(LockRequest request, LockHolder other)
    {
        if (request.MayWaitForOlder || !request.Holder.ConflictsWith(other)) return false;
        return other.IsBrief ? request.Holder.IsShared : other.IsOlderThan(request.Holder);
    }

    private void AdvanceEntryQueue()
    {
        while (AdmitsHolders && _entryQueue.First?.Value is { } request)
        {
            if (request.Holder.LocksGroup && (!IsEmpty || _queues.Count > 0)) return;
            _entryQueue.RemoveFirst();
            request.Holder.Requests.Remove(request);
            if (request.Holder.LocksGroup) GrantGroup(request);
            else AcquireKeys(request);
        }
    }

    private void GrantGroup(LockRequest request)
    {
        _groupHolders = [request.Holder];
        _lockCount++;
        Decide(request, LockState.Granted);
    }

    private void AcquireKeys(LockRequest request)
    {
        // 1. Refuse the request if it would have to wait for an older holder, and must not.
        request.Keys.RemoveWhere(request.Holder.Keys.Contains);
        foreach (ulong key in request.Keys)
        {
            if (request.MayWaitForOlder) break;
            bool hasOlderWaiter = _queues.GetValueOrDefault(key)?.Exists(waiter => IsOlder(waiter.Holder)) is true;
            if (!hasOlderWaiter && !Array.Exists(FindHolders(key), IsOlder)) continue;
            Refuse(request, key);
            return;
        }

        // 2. Overtake the younger requests. They now wait for an older holder, so step 1 applies to them.
        request.Holder.Requests.Add(request);
        foreach (ulong key in request.Keys) Enqueue(key, request);
        foreach (ulong key in request.Keys)
        {
            while (_queues.GetValueOrDefault(key)?.Find(IsOvertaken) is { } younger) Refuse(younger, key);
        }

        // 3. Grant the request if it conflicts with no holder and no earlier request of its keys.
        TryGrant(request);

        bool IsOlder(LockHolder other) => MustYield(request, other);
        bool IsOvertaken(LockRequest other) => MustYield(other, request.Holder);
    }

    private void Enqueue(ulong key, LockRequest request)
    {
        if (!_queues.TryGetValue(key, out List<LockRequest>? queue)) _queues[key] = queue = [];
        int position = queue.Count;
        while (position > 0 && request.Holder.IsOlderThan(queue[position - 1].Holder)) position--;
        queue.Insert(position, request);
    }

    private void Refuse(LockRequest request, ulong key)
    {
        request.ConflictingKey = key;
        Decide(request, LockState.Refused);
    }

    private void TryGrant(LockRequest request)
    {
        LockHolder holder = request.Holder;
        if (request.State is not LockState.Waiting || !request.Keys.All(key => IsNext(request, key))) return;
        foreach (ulong key in request.Keys)
        {
            if (!holder.Keys.Add(key)) continue;
            _holders[key] = [.. FindHolders(key), holder];
            _lockCount++;
        }

        Decide(request, LockState.Granted);
    }

    private bool IsNext(LockRequest request, ulong key)
    {
        LockHolder holder = request.Holder;
        if (holder.Keys.Contains(key)) return true;
        if (FindHolders(key) is [var current, ..] && holder.ConflictsWith(current)) return false;
        return _queues[key].Find(waiter => waiter == request || holder.ConflictsWith(waiter.Holder)) == request;
    }

    private bool IsInKeyQueues(LockRequest request) => !_entryQueue.Contains(request);

    private void Decide(LockRequest request, LockState state)
    {
        Invariant.Assert(request.State is LockState.Waiting, "A lock request is decided once.");
        request.State = state;
        onDecided(request);
        if (!request.Holder.Requests.Remove(request)) return;
        foreach (ulong key in request.Keys)
        {
            _queues[key].Remove(request);
            if (_queues[key].Count == 0) _queues.Remove(key);
        }

        // A granted request blocks as a holder whomever it has blocked as a waiter.
        if (state is LockState.Granted) Array.ForEach([.. request.Holder.Requests.Where(IsInKeyQueues)], TryGrant);
        else GrantFirstWaiters(request.Keys);
    }

    private void GrantFirstWaiters(IEnumerable<ulong> keys)
    {
        if (_queues.Count == 0) return;
        LockRequest[] first = [.. keys.Where(_queues.ContainsKey).SelectMany(GetFirstWaiters).Distinct()];
        Array.ForEach(first, TryGrant);
    }

    private IEnumerable<LockRequest> GetFirstWaiters(ulong key) =>
        _queues[key].TakeWhile(waiter => !waiter.Holder.ConflictsWith(_queues[key][0].Holder));
}
