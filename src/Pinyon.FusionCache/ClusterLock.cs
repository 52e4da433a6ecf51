using Pinyon.Peers;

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
    private static readonly TimeSpan Life = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Group _group;
    private readonly CacheKey _key;
    private readonly Deadline _end;
    private readonly ITimer _timer;
    private Task _renewal = Task.CompletedTask;
    private ulong _version;
    private bool _isOver;

    private ClusterLock(Group group, CacheKey key, ulong version, TimeSpan longest, TimeProvider time)
    {
        _group = group;
        _key = key;
        _version = version;
        _end = Deadline.After(longest, time);
        lock (_lock) _timer = time.CreateTimer(_ => Tick(), state: null, RenewalInterval, RenewalInterval);
    }

    /// <summary>
    /// Acquires the distributed lock for <paramref name="key"/>, or returns null if the lock is already held. The call
    /// cannot be canceled, because cancellation could leave the lock acquired with no holder to release it.
    /// </summary>
    public static async ValueTask<ClusterLock?> TryTakeAsync(
        Group group, CacheKey key, TimeSpan longest, TimeProvider time)
    {
        SetResult result = await group.TrySetAsync(key, EntryFor(longest), WriteCondition.IfAbsent);
        return result.IsStored ? new ClusterLock(group, key, result.Version, longest, time) : null;
    }

    public async Task ReleaseAsync()
    {
        EndRenewals();
        await _renewal;
        await _group.RemoveAsync(_key, _version);
    }

    private static CacheValue EntryFor(TimeSpan left) => new() { TimeToLive = left < Life ? left : Life };

    private void Tick()
    {
        lock (_lock)
        {
            TimeSpan left = _end.Remaining;
            if (left == TimeSpan.Zero) EndRenewals();
            if (!_isOver && _renewal.IsCompleted) _renewal = RenewAsync(left);
        }
    }

    private async Task RenewAsync(TimeSpan left)
    {
        try
        {
            SetResult result = await _group.TrySetAsync(_key, EntryFor(left), WriteCondition.IfVersion(_version));
            if (result.IsStored) _version = result.Version;
            else EndRenewals();
        }
        catch (CacheException)
        {
            // Ignore the failed renewal. The next timer tick retries it.
        }
        catch (ObjectDisposedException)
        {
            EndRenewals(); // The node was disposed, so the lock can no longer be renewed.
        }
    }

    private void EndRenewals()
    {
        lock (_lock)
        {
            _isOver = true;
            _timer.Dispose();
        }
    }
}
