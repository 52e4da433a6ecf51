using Pinyon.Peers;

namespace Pinyon.FusionCache;

/// <summary>A lock that this instance holds: an empty entry that expires unless it is renewed.</summary>
/// <remarks>
/// Renewal and release name the entry's version, so they never touch the lock of a later holder. Renewals end after a
/// fixed time, because a factory may hang and a caller may never release.
/// </remarks>
internal sealed class ClusterLock
{
    /// <summary>How long a lock outlives its holder.</summary>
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
        (_group, _key, _version, _end) = (group, key, version, Deadline.After(longest, time));
        lock (_lock) _timer = time.CreateTimer(_ => Tick(), state: null, RenewalInterval, RenewalInterval);
    }

    /// <summary>Takes the lock if it is free. It cannot be cancelled, which could leave the lock without a holder.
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
            // The next tick tries again.
        }
        catch (ObjectDisposedException)
        {
            EndRenewals();   // the node has ended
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
