using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Pinyon.Primitives;

/// <summary>
/// Limits the memory of one kind of work, which reserves bytes before it allocates them. A budget can be a part of a
/// parent budget. A budget without a parent can also count permits, as one byte each.
/// </summary>
internal sealed class MemoryBudget
{
    // Each part has a guaranteed share of its parent. The rest of the parent is lent to any part, up to that part's
    // maximum. The shares and the rest add up to the parent, even if the maximums add up to more. Nothing is reserved
    // from the parent itself.
    //
    // A part that holds nothing admits one waiting caller of any size, whatever other parts have borrowed. A wait
    // therefore depends only on the holders of the same part, and callers that acquire parts in a fixed order cannot
    // deadlock. Such a caller can overdraw the parent, and so can work that cannot wait. An overdraft counts as
    // borrowed, so nothing is lent until it has been released.
    //
    // A parent and its parts share one lock, which protects borrowing and waiting. Within the guaranteed share,
    // TryReserve and Release need only one atomic operation.

    /// <summary>
    /// The size in bytes up to which a <see cref="BudgetReservation"/> is not counted. Small messages should not wait
    /// behind large ones, and the limits on requests and connections already bound their total memory.
    /// </summary>
    public const int MaxUncountedBytes = 64 << 10;

    /// <summary>The upper bound for wait timeouts, because timers do not accept arbitrarily long durations.</summary>
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(1);

    /// <summary>
    /// How long a transfer may make no progress before it is aborted, if other messages are waiting for the memory that
    /// it has reserved.
    /// </summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // The transfers that are waiting for the other side to read or send, oldest first. A periodic check aborts one of
    // them for each message that is waiting for memory. A client that deliberately stops reading therefore delays
    // others only briefly, while a slow client is tolerated as long as no message is waiting.
    private readonly LinkedList<BudgetReservation> _stalled = [];

    // Strictly ordered, because a steady stream of small reservations would otherwise starve a large one.
    private readonly LinkedList<Waiter> _waiters = [];
    private readonly HashSet<Action> _listeners = [];
    private readonly List<MemoryBudget> _parts = [];
    private readonly MemoryBudget? _parent;
    private readonly OrderedLock _lock;
    private readonly TimeProvider _time;
    private ConcurrentDictionary<ulong, FairShare>? _shares;
    private long _usedBytes;
    private long _peakBytes;
    private long _waited;
    private long _rejected;
    private ITimer? _stallTimer; // Runs only while callers are waiting.

    /// <summary>Creates a budget. A part must be created before its parent starts to lend memory.</summary>
    /// <param name="maxBytes">The most memory that the budget uses, apart from overdrafts.</param>
    /// <param name="time">The clock for timeouts. Omit it only if no caller waits.</param>
    /// <param name="parent">The budget of which this budget is a part, or null.</param>
    /// <param name="share">The fraction of the parent that is guaranteed to this budget.</param>
    public MemoryBudget(long maxBytes, TimeProvider? time = null, MemoryBudget? parent = null, double share = 1.0 / 64)
    {
        MaxBytes = maxBytes;
        GuaranteedBytes = parent is null ? maxBytes : Math.Min(maxBytes, (long)(parent.MaxBytes * share));
        _time = time ?? TimeProvider.System;
        _parent = parent;
        _lock = parent?._lock ?? new OrderedLock(LockRank.MemoryBudget);
        parent?.AddPart(this);
    }

    private enum Outcome
    {
        Admitted,
        TimedOut,
        Cancelled,
    }

    public long MaxBytes { get; }

    /// <summary>The memory that this budget can use whatever the other parts of its parent hold.</summary>
    public long GuaranteedBytes { get; }

    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>The number of bytes that can be reserved now, which is negative during an overdraft.</summary>
    public long FreeBytes
    {
        get
        {
            using (_lock.Enter()) return GetLimitLocked() - UsedBytes;
        }
    }

    /// <summary>
    /// A second budget for one growing buffer at a time that does not fit this budget. Without it, several partly
    /// filled buffers could wait for each other forever.
    /// </summary>
    public MemoryBudget? Spare { get; init; }

    public BudgetStatistics Statistics
    {
        get
        {
            using (_lock.Enter())
            {
                return new BudgetStatistics
                {
                    Bytes = UsedBytes,
                    PeakBytes = _peakBytes,
                    Waiting = _waiters.Count,
                    Waited = _waited,
                    Rejected = Volatile.Read(ref _rejected),
                };
            }
        }
    }

    /// <summary>Returns the part of this budget that the clients with one token may use.</summary>
    public FairShare GetShare(ulong tokenId) => LazyInitializer.EnsureInitialized(ref _shares, static () => new())
        .GetOrAdd(tokenId, static (id, budget) => new FairShare(budget, id, budget._time), this);

    /// <summary>Reserves bytes until <see cref="Release"/> if they fit, ahead of any waiting callers.</summary>
    /// <param name="bytes">The memory to reserve.</param>
    /// <param name="replacedBytes">The size of a reservation that the caller is about to release.</param>
    public bool TryReserve(long bytes, long replacedBytes = 0)
    {
        if (TryAdd(bytes, GuaranteedBytes)) return true;
        using (_lock.Enter()) return TryReserveUpTo(bytes, GetLimitLocked() + replacedBytes);
    }

    /// <summary>Reserves bytes if the total stays within <paramref name="limit"/>, even as an overdraft.</summary>
    public bool TryReserveUpTo(long bytes, long limit)
    {
        if (TryAdd(bytes, limit)) return true;
        Interlocked.Increment(ref _rejected);
        return false;
    }

    /// <summary>
    /// Reserves bytes up to <see cref="MaxBytes"/>, even as an overdraft of the parent, if this budget holds nothing
    /// but the caller's <paramref name="heldBytes"/>.
    /// </summary>
    public bool TryReserveAlone(long bytes, long heldBytes) => TryAdd(bytes, Math.Min(heldBytes + bytes, MaxBytes));

    /// <summary>Counts memory that cannot be refused, even as an overdraft.</summary>
    public void Reserve(long bytes) => Interlocked.Add(ref _usedBytes, bytes);

    public void Release(long bytes)
    {
        long usedBytes = Interlocked.Add(ref _usedBytes, -bytes);
        Invariant.Assert(bytes >= 0 && usedBytes >= 0, "only reserved memory is released");
        bool wasBorrowed = usedBytes + bytes > GuaranteedBytes;
        if (!wasBorrowed && _waiters.Count + _listeners.Count == 0) return;
        using (_lock.Enter())
        {
            WakeLocked();
            if (wasBorrowed) _parent?._parts.ForEach(static part => part.WakeLocked());
        }
    }

    /// <summary>Calls <paramref name="listener"/> once, when more memory may be free. It must only signal.</summary>
    public void NotifyOnRelease(Action listener)
    {
        using (_lock.Enter()) _listeners.Add(listener);
    }

    /// <summary>Returns a reservation, or null if <see cref="ReserveAsync"/> would have to wait for it.</summary>
    public BudgetReservation? ReserveNow(long bytes)
    {
        if (bytes <= MaxUncountedBytes) return BudgetReservation.None;
        using (_lock.Enter())
        {
            return _waiters.Count == 0 && TryAdmitLocked(bytes) ? new BudgetReservation(this, bytes) : null;
        }
    }

    /// <summary>Returns a reservation when it fits, or null after the timeout. A negative timeout is endless.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. Nothing is reserved.</exception>
    public async ValueTask<BudgetReservation?> ReserveAsync(
        long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (ReserveNow(bytes) is { } reservation) return reservation;
        bool isReserved = await WaitAsync(bytes, timeout < TimeSpan.Zero ? MaxTimeout : timeout, cancellationToken);
        return isReserved ? new BudgetReservation(this, bytes) : null;
    }

    /// <summary>Waits in order of arrival to reserve bytes, however few, until <see cref="Release"/>.</summary>
    /// <returns>False if the wait timed out.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled. Nothing is reserved.</exception>
    public async ValueTask<bool> WaitAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var waiter = new LinkedListNode<Waiter>(new Waiter(bytes));
        await using ITimer? timer = Enqueue(waiter, timeout);
        await using CancellationTokenRegistration registration =
            cancellationToken.Register(() => GiveUp(waiter, Outcome.Cancelled));
        if (timer is not null) await waiter.Value.Task;
        if (waiter.Value.Outcome is Outcome.Cancelled) throw new OperationCanceledException(cancellationToken);
        return waiter.Value.Outcome is Outcome.Admitted;
    }

    internal void AddStalled(BudgetReservation reservation)
    {
        using (_lock.Enter())
        {
            if (reservation.StalledNode.List is not null) _stalled.Remove(reservation.StalledNode);
            reservation.StalledSince = _time.GetTimestamp();
            _stalled.AddLast(reservation.StalledNode);
        }
    }

    internal void RemoveStalled(BudgetReservation reservation)
    {
        using (_lock.Enter())
        {
            if (reservation.StalledNode.List is not null) _stalled.Remove(reservation.StalledNode);
        }
    }

    /// <summary>
    /// Aborts transfers that have been stalled for at least <see cref="StallTimeout"/>, at most one for each waiting
    /// caller.
    /// </summary>
    private void AbortStalled()
    {
        List<BudgetReservation> toAbort = [];
        using (_lock.Enter())
        {
            while (toAbort.Count < _waiters.Count && _stalled.First?.Value is { } oldest
                && _time.GetElapsedTime(oldest.StalledSince) >= StallTimeout)
            {
                _stalled.RemoveFirst();
                toAbort.Add(oldest);
            }

            if (_waiters.Count == 0)
            {
                _stallTimer?.Dispose();
                _stallTimer = null;
            }
        }

        foreach (BudgetReservation reservation in toAbort) reservation.Abort();
    }

    private void AddPart(MemoryBudget part)
    {
        using (_lock.Enter())
        {
            _parts.Add(part);
            Invariant.Assert(_parent is null, "a part of a budget has no parts");
            Invariant.Assert(_parts.Sum(each => each.GuaranteedBytes) <= MaxBytes, "a budget covers its guarantees");
        }
    }

    /// <summary>Returns the total that this budget may hold: whatever the other parts of its parent leave.</summary>
    private long GetLimitLocked()
    {
        if (_parent is null) return MaxBytes;
        long limit = _parent.MaxBytes;
        foreach (MemoryBudget part in _parent._parts)
        {
            if (part != this) limit -= Math.Max(part.UsedBytes, part.GuaranteedBytes);
        }

        return Math.Clamp(limit, GuaranteedBytes, MaxBytes);
    }

    private bool TryAdd(long bytes, long limit)
    {
        for (long used = UsedBytes; bytes <= limit - used; used = UsedBytes)
        {
            if (Interlocked.CompareExchange(ref _usedBytes, used + bytes, used) == used) return true;
        }

        return false;
    }

    /// <summary>Reserves bytes if they fit, or if nothing else is reserved.</summary>
    private bool TryAdmitLocked(long bytes)
    {
        if (!TryAdd(bytes, Math.Max(GetLimitLocked(), bytes))) return false;
        _peakBytes = Math.Max(_peakBytes, UsedBytes);
        return true;
    }

    /// <summary>Queues a waiter. Returns the timer for its timeout, or null if its wait has already ended.</summary>
    private ITimer? Enqueue(LinkedListNode<Waiter> waiter, TimeSpan timeout)
    {
        using (_lock.Enter())
        {
            // Either a concurrent Release sees the waiter, or WakeLocked sees the released bytes.
            _waiters.AddLast(waiter);
            Interlocked.MemoryBarrier();
            WakeLocked();
            if (timeout <= TimeSpan.Zero) GiveUp(waiter, Outcome.TimedOut);
            if (waiter.List is null) return null;

            _waited++;
            _stallTimer ??= _time.CreateTimer(_ => AbortStalled(), state: null, CheckInterval, CheckInterval);
            TimeSpan dueTime = timeout < MaxTimeout ? timeout : MaxTimeout;
            return _time.CreateTimer(
                _ => GiveUp(waiter, Outcome.TimedOut), state: null, dueTime, Timeout.InfiniteTimeSpan);
        }
    }

    private void GiveUp(LinkedListNode<Waiter> waiter, Outcome outcome)
    {
        using (_lock.Enter())
        {
            if (waiter.List is null) return;
            _waiters.Remove(waiter);
            if (outcome is Outcome.TimedOut) Interlocked.Increment(ref _rejected);
            waiter.Value.Resume(outcome);
            WakeLocked();
        }
    }

    private void WakeLocked()
    {
        while (_waiters.First?.Value is { } first && TryAdmitLocked(first.Bytes))
        {
            _waiters.RemoveFirst();
            first.Resume(Outcome.Admitted);
        }

        foreach (Action listener in _listeners) listener();
        _listeners.Clear();
    }

    /// <summary>A waiting caller. Its code never runs on the releasing thread, which may hold locks.</summary>
    private sealed class Waiter(long bytes) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Bytes => bytes;

        public Outcome Outcome { get; private set; }

        public void Resume(Outcome outcome)
        {
            Outcome = outcome;
            SetResult();
        }
    }
}

/// <summary>Usage statistics of a <see cref="MemoryBudget"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BudgetStatistics
{
    /// <summary>The number of bytes that are currently reserved.</summary>
    public long Bytes { get; init; }

    /// <summary>The highest value of <see cref="Bytes"/>. It is recorded only for callers that can wait.</summary>
    public long PeakBytes { get; init; }

    /// <summary>The number of callers that are currently waiting for memory.</summary>
    public long Waiting { get; init; }

    /// <summary>The total number of callers that have had to wait for memory.</summary>
    public long Waited { get; init; }

    /// <summary>The total number of reservations that timed out, or did not fit and could not wait.</summary>
    public long Rejected { get; init; }
}
