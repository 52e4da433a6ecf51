using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Server.Loaders;

/// <summary>Divides the file descriptors that clients and members leave among the loaders of all origins.</summary>
/// <remarks>
/// Half of the budget is guaranteed to the loaders in equal parts, and the rest is lent to whichever needs it first. A
/// loader keeps its connections open after its loads, so it holds the descriptors of its highest number of concurrent
/// loads until it is disposed. When descriptors are short, <see cref="Configuration.GroupOrigin"/> replaces the
/// loaders that have a surplus.
/// </remarks>
/// <param name="maxDescriptors">The number of descriptors for all origins.</param>
/// <param name="time">The clock for retries, and for the age of a shortage.</param>
internal sealed class OriginDescriptorBudget(int maxDescriptors, TimeProvider time)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly OrderedLock _lock = new();
    private readonly List<Share> _shares = [];
    private long? _refusedAt;
    private bool _isOverdrawn;

    private int Max => maxDescriptors;

    private TimeProvider Time => time;

    /// <summary>Returns whether a load has waited for a descriptor within the given time.</summary>
    public bool WasShortWithin(TimeSpan duration)
    {
        using (_lock.Enter()) return _refusedAt is { } refusedAt && time.GetElapsedTime(refusedAt) < duration;
    }

    /// <summary>Adds a loader. Dispose its share after the loader.</summary>
    public Share Add(int maxLoads, int descriptorsPerLoad)
    {
        var share = new Share(this, maxLoads, descriptorsPerLoad);
        using (_lock.Enter()) _shares.Add(share);
        return share;
    }

    /// <summary>The descriptors of one loader, as permits for its concurrent loads.</summary>
    internal sealed class Share(OriginDescriptorBudget budget, int maxLoads, int descriptorsPerLoad) : IDisposable
    {
        [SuppressMessage("Usage", "CA2213", Justification = "The semaphore has no wait handle.")]
        private readonly SemaphoreSlim _idle = new(0);
        private int _permits;
        private int _recentLoads;

        private long Held => (long)_permits * descriptorsPerLoad;

        private long Guaranteed => Math.Min((long)maxLoads * descriptorsPerLoad, budget.Max / 2 / budget._shares.Count);

        /// <summary>Waits until another load may open a connection or a file.</summary>
        /// <returns>False if no descriptor has become free within <paramref name="timeout"/>.</returns>
        public async ValueTask<bool> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken)
        {
            var deadline = Deadline.After(timeout, budget.Time);

            // Continue on the group's loader threads, because the loader may block.
            bool isAcquired = _idle.Wait(0, cancellationToken);
            while (!isAcquired && !TryGrow())
            {
                if (deadline.Remaining <= TimeSpan.Zero) return false;
                isAcquired = await _idle.WaitAsync(RetryInterval, cancellationToken);
            }

            // Concurrent loads may lose an update, which at worst closes connections early.
            _recentLoads = Math.Max(_recentLoads, _permits - _idle.CurrentCount);
            return true;
        }

        public void Release() => _idle.Release();

        /// <summary>
        /// Returns whether the loader should close its connections, because it has borrowed descriptors that it has not
        /// used since the last call, or that a reload has guaranteed to new origins.
        /// </summary>
        public bool CheckSurplus()
        {
            int running = _permits - _idle.CurrentCount;
            bool isMostlyIdle = Interlocked.Exchange(ref _recentLoads, running) < _permits / 2;
            if (!budget.WasShortWithin(2 * RetryInterval)) return false;
            using (budget._lock.Enter()) return Held > Guaranteed && (isMostlyIdle || budget._isOverdrawn);
        }

        public void Dispose()
        {
            using (budget._lock.Enter())
            {
                budget._shares.Remove(this);
                budget._isOverdrawn = false;
            }
        }

        private bool TryGrow()
        {
            using (budget._lock.Enter())
            {
                bool isGuaranteed = Held < Guaranteed;
                long used = budget._shares.Sum(each => isGuaranteed ? each.Held : Math.Max(each.Held, each.Guaranteed));
                if (_permits == 0 || used + descriptorsPerLoad <= budget.Max)
                {
                    _permits++;
                    return true;
                }

                budget._isOverdrawn |= isGuaranteed;
                budget._refusedAt = budget.Time.GetTimestamp();
                return false;
            }
        }
    }
}
