namespace Pinyon.FusionCache;

/// <summary>
/// A distributed lock that this application instance holds. The lock is an empty cache entry that expires unless it is
/// renewed.
/// </summary>
/// <remarks>
/// Renewal and release are conditional on the entry's version, so they never affect the lock of a later holder. Renewal
/// stops after a maximum lock time, because a factory may hang or a caller may never release the lock.
/// </remarks>
internal sealed class ClusterLock
{
    /// <summary>
    /// The time to live of the lock's cache entry: how long the lock stays held after its holder stops renewing it.
    /// </summary>
    private static readonly TimeSpan LockTimeToLive = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly CacheGroup _group;
    private readonly CacheKey _key;
    private readonly ITimer _timer;
    private Task _renewal = Task.CompletedTask;
    private ulong _version;
    private bool _isRenewalStopped;

    private ClusterLock(CacheGroup group, CacheKey key, ulong version, TimeSpan maxLockTime, TimeProvider time)
    {
        _group = group;
        _key = key;
        _version = version;
        long acquiredAt = time.GetTimestamp();
        using (_lock.Enter()) _timer = time.CreateTimer(OnTick, state: null, RenewalInterval, RenewalInterval);

        void OnTick(object? state) => OnRenewalTimer(maxLockTime - time.GetElapsedTime(acquiredAt));
    }

    /// <summary>
    /// Acquires the distributed lock for <paramref name="key"/>, or returns null if the lock is already held. The call
    /// cannot be canceled, because cancellation could leave the lock acquired with no holder to release it.
    /// </summary>
    public static async ValueTask<ClusterLock?> TryAcquireAsync(
        CacheGroup group, CacheKey key, TimeSpan maxLockTime, TimeProvider time)
    {
        SetResult result = await group.TrySetAsync(key, CreateLockEntry(maxLockTime), WriteCondition.IfAbsent);
        return result.IsStored ? new ClusterLock(group, key, result.Version, maxLockTime, time) : null;
    }

    public async Task ReleaseAsync()
    {
        StopRenewing();
        await _renewal;
        await _group.RemoveAsync(_key, _version);
    }

    private static CacheValue CreateLockEntry(TimeSpan remaining) =>
        new() { TimeToLive = remaining < LockTimeToLive ? remaining : LockTimeToLive };

    private void OnRenewalTimer(TimeSpan remaining)
    {
        if (remaining <= TimeSpan.Zero) StopRenewing();
        var ended = new TaskCompletionSource();
        using (_lock.Enter())
        {
            if (_isRenewalStopped || !_renewal.IsCompleted) return;
            _renewal = ended.Task;
        }

        _ = RenewAsync(remaining, ended);
    }

    private async Task RenewAsync(TimeSpan remaining, TaskCompletionSource ended)
    {
        try
        {
            SetResult result =
                await _group.TrySetAsync(_key, CreateLockEntry(remaining), WriteCondition.IfVersion(_version));
            if (result.IsStored) _version = result.Version;
            else StopRenewing();
        }
        catch (CacheException)
        {
            // Ignore the failed renewal. The next timer tick retries it.
        }
        catch (ObjectDisposedException)
        {
            StopRenewing(); // The node was disposed, so the lock can no longer be renewed.
        }
        finally
        {
            ended.SetResult();
        }
    }

    private void StopRenewing()
    {
        using (_lock.Enter())
        {
            _isRenewalStopped = true;
            _timer.Dispose();
        }
    }
}
