using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Transactions;

/// <summary>
/// Makes a group's <see cref="TransactionLockTable"/> thread-safe, and lets callers wait for its decisions.
/// </summary>
internal sealed class TransactionLockManager : IKeyGate
{
    /// <summary>How long a single operation waits for a transaction, unless its request has a timeout.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(2.5);

    /// <summary>How long a transaction waits for locks, and for how long it is restarted after conflicts.</summary>
    public static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan StopCheckInterval = TimeSpan.FromMilliseconds(50);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<LockRequest, TaskCompletionSource> _waiters = [];
    private readonly TransactionLockTable _table;
    private readonly HybridClock _clock;
    private readonly TimeProvider _time;
    private readonly StripedCounter _waits;

    /// <summary>The timers that end the pauses, by the ID of the pause.</summary>
    private readonly Dictionary<ulong, ITimer> _pauses = [];

    public TransactionLockManager(HybridClock clock, TimeProvider time, StripedCounter waits)
    {
        _clock = clock;
        _time = time;
        _waits = waits;
        _table = new TransactionLockTable(request =>
        {
            if (_waiters.Remove(request, out TaskCompletionSource? waiter)) waiter.SetResult();
        });
    }

    public bool IsEmpty => _table.IsEmpty;

    /// <summary>Whether a clear is in progress, for which new transactions wait. See <see cref="Pause"/>.</summary>
    public bool IsPaused => _table.IsPaused;

    /// <inheritdoc/>
    public bool BlocksRead(ulong keyHash) => !IsEmpty && HasReadBlocker(keyHash);

    /// <inheritdoc/>
    public bool BlocksWrite(ulong keyHash) => !IsEmpty && _table.FindHolders(keyHash) is [{ IsTransaction: true }, ..];

    /// <summary>Returns whether a transaction has locked a key, and began before the key's entry expired.</summary>
    public bool Retains(ulong keyHash, long expirationTime)
    {
        foreach (LockHolder holder in _table.FindHolders(keyHash))
        {
            if (holder.EntryTime < expirationTime) return true;
        }

        return false;
    }

    /// <summary>Grants no lock to a new holder until <see cref="Resume"/>, or until the timeout has passed.</summary>
    public void Pause(ulong id, TimeSpan timeout)
    {
        using (_lock.Enter())
        {
            if (_pauses.ContainsKey(id)) return;
            _pauses[id] = _time.CreateTimer(_ => Resume(id), state: null, timeout, Timeout.InfiniteTimeSpan);
            _table.IsPaused = true;
        }
    }

    /// <summary>Ends one <see cref="Pause"/>.</summary>
    public void Resume(ulong id)
    {
        using (_lock.Enter())
        {
            if (_pauses.Remove(id, out ITimer? timer)) timer.Dispose();
            _table.IsPaused = _pauses.Count > 0;
        }
    }

    /// <summary>Waits until a request is decided, and cancels it after the timeout.</summary>
    public async ValueTask<LockState> AcquireAsync(LockRequest request, TimeSpan timeout)
    {
        TaskCompletionSource waiter;
        using (_lock.Enter())
        {
            _table.Acquire(request);
            if (request.State is not LockState.Waiting) return request.State;
            _waiters[request] = waiter = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        _waits.Add(1);
        await using (_time.CreateTimer(_ => Cancel(request), state: null, timeout, Timeout.InfiniteTimeSpan))
        {
            await waiter.Task;
        }

        return request.State;
    }

    /// <inheritdoc/>
    public Deadline CreateDeadline(in PeerHeader header) => Deadline.After(
        header.WaitMilliseconds > 0
            ? TimeSpan.FromMilliseconds(Math.Min(header.WaitMilliseconds, int.MaxValue))
            : DefaultTimeout,
        _time);

    /// <inheritdoc/>
    public async ValueTask<PeerResult> RunInTurnAsync(
        PeerItem item, Deadline deadline, Func<PeerResult> run, Func<bool>? mustStop = null)
    {
        CacheKey[] keys = item.Procedure?.Keys ?? [item.Key];
        LockHolder holder = keys.Length == 1 ? LockHolder.CreateBrief() : new(_clock.Next(), transactionId: null);
        while (await TryLockAsync(holder, keys, deadline, mustStop))
        {
            try
            {
                // A clear can begin between the grant and the run.
                PeerResult result = run();
                if (result.Status is not PeerStatus.Locked || deadline.Remaining == TimeSpan.Zero) return result;
            }
            finally
            {
                Release(holder);
            }
        }

        return new(PeerStatus.Locked);
    }

    /// <summary>Locks keys for a holder that has no other locks, and may therefore wait for anybody.</summary>
    /// <returns>False after the deadline, or once <paramref name="mustStop"/> has returned true.</returns>
    public async ValueTask<bool> TryLockAsync(
        LockHolder holder, CacheKey[] keys, Deadline deadline, Func<bool>? mustStop)
    {
        var request = new LockRequest(holder, keys.Select(static key => key.Hash), mayWaitForOlder: true);
        Task<LockState> decision = AcquireAsync(request, deadline.Remaining).AsTask();
        while (!await decision.CompletesWithinAsync(StopCheckInterval, _time, CancellationToken.None))
        {
            if (mustStop?.Invoke() is true) Cancel(request);
        }

        return await decision is LockState.Granted;
    }

    /// <inheritdoc cref="TransactionLockTable.Release(LockHolder)"/>
    public void Release(LockHolder holder)
    {
        using (_lock.Enter()) _table.Release(holder);
    }

    /// <inheritdoc cref="TransactionLockTable.Release(LockHolder, IReadOnlyCollection{ulong})"/>
    public void Release(LockHolder holder, IReadOnlyCollection<ulong> keys)
    {
        using (_lock.Enter()) _table.Release(holder, keys);
    }

    private void Cancel(LockRequest request)
    {
        using (_lock.Enter()) _table.Cancel(request);
    }

    private bool HasReadBlocker(ulong keyHash) =>
        Array.Exists(_table.FindHolders(keyHash), static holder => holder.BlocksReads);
}
