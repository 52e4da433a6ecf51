using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>The permits that the scripts of one transaction need in order to run.</summary>
/// <remarks>
/// A transaction that waits, for example for a lock, gives its permits back after <see cref="MaxIdleTime"/>. It then
/// continues without them, because waiting for a permit would cost it its locks.
/// </remarks>
internal sealed class TransactionPermits(TransactionCoordinator coordinator, TimeProvider time) : IDisposable
{
    /// <summary>How long a transaction keeps its permits while none of its scripts runs.</summary>
    public static readonly TimeSpan MaxIdleTime = TimeSpan.FromMilliseconds(20);

    private const int IdleTimeGrowth = 4;

    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly List<FairShare> _granted = [];
    private readonly List<FairShare> _held = [];
    private TimeSpan _maxIdleTime = MaxIdleTime;
    private ITimer? _timer;
    private Action? _onIdle;
    private bool _isInUse;

    public bool Holds(FairShare limiter)
    {
        using (_lock.Enter()) return _held.Contains(limiter);
    }

    /// <summary>Takes one permit unless the transaction has had it, and never waits while holding locks.</summary>
    /// <exception cref="CacheException">No permit became free in time.</exception>
    public ValueTask TakeAsync(FairShare limiter, TimeSpan timeout)
    {
        return _granted.Contains(limiter) ? default : coordinator.WaitForResourceAsync(WaitAsync());

        async ValueTask WaitAsync()
        {
            if (!await limiter.WaitAsync(1, timeout))
            {
                throw new CacheException(CacheFailure.Busy, "The node is busy with long scripts. Nothing was written.");
            }

            using (_lock.Enter())
            {
                _granted.Add(limiter);
                _held.Add(limiter);
                EndUse(_onIdle);
            }
        }
    }

    /// <summary>Keeps the permits until <see cref="EndUse"/>, because a script runs.</summary>
    public void BeginUse()
    {
        using (_lock.Enter()) _isInUse = true;
    }

    /// <summary>Starts the idle time.</summary>
    /// <param name="onIdle">Called when the idle time ends, and never after the next call of either method.</param>
    public void EndUse(Action? onIdle)
    {
        using (_lock.Enter())
        {
            _isInUse = false;
            _onIdle = onIdle;
            if (_timer is not null) _timer.Change(_maxIdleTime, Timeout.InfiniteTimeSpan);
            else _timer = time.CreateTimer(_ => ReleaseIfIdle(), state: null, _maxIdleTime, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Lengthens the idle time, so that a transaction on a slow network does not restart forever.</summary>
    public void ExtendIdleTime() => _maxIdleTime *= IdleTimeGrowth;

    /// <summary>Releases the permits, which the next attempt must take again.</summary>
    public void Reset()
    {
        using (_lock.Enter())
        {
            ReleaseLocked();
            _granted.Clear();
        }
    }

    public void Dispose()
    {
        _timer?.Dispose();
        Reset();
    }

    private void ReleaseIfIdle()
    {
        using (_lock.Enter())
        {
            if (_isInUse) return;
            _onIdle?.Invoke();
            ReleaseLocked();
        }
    }

    private void ReleaseLocked()
    {
        _held.ForEach(static limiter => limiter.Release(1));
        _held.Clear();
    }
}
