namespace Pinyon.Peers.Budget;

/// <summary>
/// Limits the total size of the large messages that are in memory at one time. A message reserves its length before it
/// is allocated, and waits in a queue if the bytes do not fit.
/// </summary>
/// <param name="capacity">
/// The maximum total size in bytes. A single message may exceed it when nothing else is reserved.
/// </param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class MessageBudget(long capacity, TimeProvider time)
{
    /// <summary>
    /// Messages up to this length in bytes do not count against the budget. The limits on requests and connections
    /// already bound their number, and they should not wait behind large messages.
    /// </summary>
    public const int Free = 64 << 10;

    /// <summary>The upper bound for wait timeouts, because timers do not accept arbitrarily long durations.</summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(1);

    /// <summary>How long a transfer may stall before it is aborted to free the budget for waiting messages.</summary>
    public static readonly TimeSpan LongestStand = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // The stalled transfers, oldest first. A periodic check aborts one of them for each waiting message. Clients that
    // deliberately stop reading therefore delay others only briefly, and slow clients are tolerated as long as the
    // budget has free bytes.
    private readonly LinkedList<BudgetShare> _standing = [];
    private readonly Lock _lock = new();
    private readonly BudgetLine _line = new(capacity);
    private long _waited;
    private long _refused;
    private ITimer? _check; // Runs only while messages are waiting.

    public BudgetStatistics Statistics
    {
        get
        {
            lock (_lock)
            {
                return new BudgetStatistics
                {
                    Bytes = _line.Taken,
                    MostBytes = _line.Most,
                    Waiting = _line.Waiting,
                    Waited = _waited,
                    Refused = _refused,
                };
            }
        }
    }

    /// <summary>
    /// Reserves bytes without waiting. Returns null if the bytes do not fit or other messages are already waiting.
    /// </summary>
    public BudgetShare? TryEnter(long bytes)
    {
        if (bytes <= Free) return BudgetShare.None;
        lock (_lock) return _line.TryTake(bytes) ? new BudgetShare(this, bytes) : null;
    }

    /// <summary>Reserves bytes for a message, waiting until they fit.</summary>
    /// <param name="bytes">The length of the message.</param>
    /// <param name="patience">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The reservation, or null if the wait timed out.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled. Nothing is reserved.</exception>
    public ValueTask<BudgetShare?> EnterAsync(long bytes, TimeSpan patience, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return TryEnter(bytes) is { } share
            ? new ValueTask<BudgetShare?>(share)
            : WaitAsync(bytes, patience, cancellationToken);
    }

    internal void GiveBack(long bytes)
    {
        lock (_lock)
        {
            _line.GiveBack(bytes);
            AdmitLocked();
        }
    }

    internal void Add(BudgetShare share)
    {
        lock (_lock)
        {
            if (share.Place.List is not null) _standing.Remove(share.Place);
            share.StandsSince = time.GetTimestamp();
            _standing.AddLast(share.Place);
        }
    }

    internal void Remove(BudgetShare share)
    {
        lock (_lock)
        {
            if (share.Place.List is not null) _standing.Remove(share.Place);
        }
    }

    /// <summary>
    /// Aborts transfers that have been stalled for at least <see cref="LongestStand"/>, at most one for each waiting
    /// message.
    /// </summary>
    private void GiveUpStanding()
    {
        List<BudgetShare> leaving = [];
        lock (_lock)
        {
            while (leaving.Count < _line.Waiting && _standing.First?.Value is { } longest
                && time.GetElapsedTime(longest.StandsSince) >= LongestStand)
            {
                _standing.RemoveFirst();
                leaving.Add(longest);
            }

            if (_line.Waiting == 0)
            {
                _check?.Dispose();
                _check = null;
            }
        }

        foreach (BudgetShare share in leaving) share.GiveUp();
    }

    private async ValueTask<BudgetShare?> WaitAsync(
        long bytes, TimeSpan patience, CancellationToken cancellationToken)
    {
        var waiter = new BudgetWaiter(bytes);
        TimeSpan limit = patience < TimeSpan.Zero || patience > LongestWait ? LongestWait : patience;
        Task admitted;
        lock (_lock)
        {
            // Try to admit the waiter immediately, because bytes may have been released since the first attempt.
            _line.Join(waiter);
            _waited++;
            AdmitLocked();
            admitted = waiter.Admitted.WaitAsync(limit, time, cancellationToken);
            _check ??= time.CreateTimer(
                static budget => ((MessageBudget)budget!).GiveUpStanding(), this, CheckInterval, CheckInterval);
        }

        try
        {
            await admitted;
        }
        catch (TimeoutException)
        {
            if (Leave(waiter, isRefused: true)) return null;
        }
        catch (OperationCanceledException)
        {
            if (!Leave(waiter, isRefused: false)) GiveBack(bytes);
            throw;
        }

        return new BudgetShare(this, bytes);
    }

    /// <summary>Removes a waiter that timed out or was cancelled from the queue.</summary>
    /// <returns>False if the waiter was admitted in the meantime, so that its bytes are already reserved.</returns>
    private bool Leave(BudgetWaiter waiter, bool isRefused)
    {
        lock (_lock)
        {
            if (!_line.Leave(waiter)) return false;
            _refused += isRefused ? 1 : 0;
            AdmitLocked();
            return true;
        }
    }

    private void AdmitLocked()
    {
        while (_line.Admit() is { } next) next.Admit();
    }
}
