using System.Collections.Concurrent;

namespace Pinyon.Transactions;

/// <summary>
/// Decides who holds the exclusive lock of each key at one owner. It is a state machine without I/O. Only
/// <see cref="FindHolder"/> is thread-safe.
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
    // Source: Rosenkrantz, Stearns & Lewis, "System Level Concurrency Control for Distributed Database Systems", 1978.

    private readonly ConcurrentDictionary<ulong, LockHolder> _holders = new(concurrencyLevel: 1, capacity: 0);

    /// <summary>The waiting requests of each key, oldest first.</summary>
    private readonly Dictionary<ulong, List<LockRequest>> _queues = [];

    private volatile int _lockCount;

    public bool IsEmpty => _lockCount == 0;

    /// <summary>Returns the holder of a key's lock, or null. It neither blocks nor allocates.</summary>
    public LockHolder? FindHolder(ulong key) => !IsEmpty && _holders.TryGetValue(key, out var holder) ? holder : null;

    /// <summary>Grants, queues or refuses a request.</summary>
    public void Acquire(LockRequest request)
    {
        // 1. Refuse the request if it would have to wait for an older holder, and must not.
        request.Keys.RemoveWhere(request.Holder.Keys.Contains);
        foreach (ulong key in request.Keys)
        {
            if (!MustYield(request, FindHolder(key)) && !MustYield(request, FindOldestWaiter(key))) continue;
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

        // 3. Grant the request if it is first for all its keys.
        TryGrant(request);

        bool IsOvertaken(LockRequest other) => MustYield(other, request.Holder);
    }

    /// <summary>Withdraws a request, unless it has been decided.</summary>
    public void Cancel(LockRequest request)
    {
        if (request.State is LockState.Waiting) Decide(request, LockState.Cancelled);
    }

    /// <summary>Withdraws all requests of a holder, and releases all its locks.</summary>
    public void Release(LockHolder holder)
    {
        while (holder.Requests is [.., var request]) Cancel(request);
        Release(holder, [.. holder.Keys]);
    }

    /// <summary>Releases those of the given locks that a holder has.</summary>
    public void Release(LockHolder holder, IReadOnlyCollection<ulong> keys)
    {
        foreach (ulong key in keys)
        {
            if (holder.Keys.Remove(key) && _holders.TryRemove(key, out _)) _lockCount--;
        }

        GrantFirstWaiters(keys);
    }

    private static bool MustYield(LockRequest request, LockHolder? other) =>
        !request.MayWaitForOlder && other is { IsBrief: false } && other.IsOlderThan(request.Holder);

    private LockHolder? FindOldestWaiter(ulong key) =>
        _queues.GetValueOrDefault(key)?.Find(static waiter => !waiter.Holder.IsBrief)?.Holder;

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
        if (request.State is not LockState.Waiting) return;
        foreach (ulong key in request.Keys)
        {
            if ((FindHolder(key) ?? _queues[key][0].Holder) != request.Holder) return;
        }

        foreach (ulong key in request.Keys)
        {
            if (request.Holder.Keys.Add(key) && _holders.TryAdd(key, request.Holder)) _lockCount++;
        }

        Decide(request, LockState.Granted);
    }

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

        GrantFirstWaiters(request.Keys);
    }

    private void GrantFirstWaiters(IEnumerable<ulong> keys)
    {
        if (_queues.Count == 0) return;
        LockRequest[] first = [.. keys.Where(_queues.ContainsKey).Select(key => _queues[key][0]).Distinct()];
        Array.ForEach(first, TryGrant);
    }
}
