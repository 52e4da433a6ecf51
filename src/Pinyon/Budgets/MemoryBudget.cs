namespace Pinyon.Budgets;

/// <summary>
/// Limits the total size of the large messages that are in memory at one time. A message reserves its length before it
/// is allocated, and waits in a queue if the bytes do not fit.
/// </summary>
/// <param name="capacity">
/// The maximum total size in bytes. A single message may exceed it when nothing else is reserved.
/// </param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class MemoryBudget(long capacity, TimeProvider time)
{
    /// <summary>
    /// The length in bytes up to which a message needs no reservation in the message budget. Small messages should not
    /// wait behind large ones, and the limits on requests and connections already bound their total memory.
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
    private readonly Lock _lock = new();
    private readonly BudgetQueue _queue = new(capacity);
    private long _waited;
    private long _rejected;
    private ITimer? _stallTimer; // Runs only while messages are waiting.

    /// <summary>The number of bytes that are not reserved, which is negative after an oversized message.</summary>
    public long FreeBytes => capacity - _queue.ReservedBytes;

    public BudgetStatistics Statistics
    {
        get
        {
            lock (_lock)
            {
                return new BudgetStatistics
                {
                    Bytes = _queue.ReservedBytes,
                    PeakBytes = _queue.PeakBytes,
                    Waiting = _queue.Waiting,
                    Waited = _waited,
                    Rejected = _rejected,
                };
            }
        }
    }

    /// <summary>
    /// Reserves bytes without waiting. Returns null if the bytes do not fit or other messages are already waiting.
    /// </summary>
    public BudgetReservation? TryReserve(long bytes)
    {
        if (bytes <= MaxUncountedBytes) return BudgetReservation.None;
        lock (_lock) return _queue.TryReserve(bytes) ? new BudgetReservation(this, bytes) : null;
    }

    /// <summary>Reserves bytes for a message, waiting until they fit.</summary>
    /// <param name="bytes">The length of the message.</param>
    /// <param name="timeout">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The reservation, or null if the wait timed out.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled. Nothing is reserved.</exception>
    public ValueTask<BudgetReservation?> ReserveAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return TryReserve(bytes) is { } reservation
            ? new ValueTask<BudgetReservation?>(reservation)
            : WaitAsync(bytes, timeout, cancellationToken);
    }

    internal void Release(long bytes)
    {
        lock (_lock)
        {
            _queue.Release(bytes);
            AdmitLocked();
        }
    }

    internal void AddStalled(BudgetReservation reservation)
    {
        lock (_lock)
        {
            if (reservation.StalledNode.List is not null) _stalled.Remove(reservation.StalledNode);
            reservation.StalledSince = time.GetTimestamp();
            _stalled.AddLast(reservation.StalledNode);
        }
    }

    internal void RemoveStalled(BudgetReservation reservation)
    {
        lock (_lock)
        {
            if (reservation.StalledNode.List is not null) _stalled.Remove(reservation.StalledNode);
        }
    }

    /// <summary>
    /// Aborts transfers that have been stalled for at least <see cref="StallTimeout"/>, at most one for each waiting
    /// message.
    /// </summary>
    private void AbortStalled()
    {
        List<BudgetReservation> toAbort = [];
        lock (_lock)
        {
            while (toAbort.Count < _queue.Waiting && _stalled.First?.Value is { } oldest
                && time.GetElapsedTime(oldest.StalledSince) >= StallTimeout)
            {
                _stalled.RemoveFirst();
                toAbort.Add(oldest);
            }

            if (_queue.Waiting == 0)
            {
                _stallTimer?.Dispose();
                _stallTimer = null;
            }
        }

        foreach (BudgetReservation reservation in toAbort) reservation.Abort();
    }

    private async ValueTask<BudgetReservation?> WaitAsync(
        long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var waiter = new BudgetWaiter(bytes);
        TimeSpan limit = timeout < TimeSpan.Zero || timeout > MaxTimeout ? MaxTimeout : timeout;
        Task admitted;
        lock (_lock)
        {
            // Queue the waiter and immediately try to admit it. Bytes may have been released since the caller's failed
            // attempt to reserve them, and no later release might come to wake the waiter.
            _queue.Enqueue(waiter);
            _waited++;
            AdmitLocked();
            admitted = waiter.Admitted.WaitAsync(limit, time, cancellationToken);
            _stallTimer ??= time.CreateTimer(
                static budget => ((MemoryBudget)budget!).AbortStalled(), this, CheckInterval, CheckInterval);
        }

        try
        {
            await admitted;
        }
        catch (TimeoutException)
        {
            if (TryRemoveWaiter(waiter, timedOut: true)) return null;
        }
        catch (OperationCanceledException)
        {
            if (!TryRemoveWaiter(waiter, timedOut: false)) Release(bytes);
            throw;
        }

        return new BudgetReservation(this, bytes);
    }

    /// <summary>Removes a waiter that timed out or was cancelled from the queue.</summary>
    /// <returns>False if the waiter was admitted in the meantime, so that its bytes are already reserved.</returns>
    private bool TryRemoveWaiter(BudgetWaiter waiter, bool timedOut)
    {
        lock (_lock)
        {
            if (!_queue.Remove(waiter)) return false;
            _rejected += timedOut ? 1 : 0;
            AdmitLocked();
            return true;
        }
    }

    private void AdmitLocked()
    {
        while (_queue.AdmitNext() is { } next) next.Admit();
    }
}
