using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Blocking;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Pinyon.FusionCache;

/// <summary>Lets one instance at a time run the factory of a key.</summary>
/// <remarks>Waiters poll. FusionCache takes its lock in memory first, so an instance has one for a key.</remarks>
internal sealed class ClusterLocker(Group group, string prefix, TimeSpan maxLockTime, TimeProvider time)
    : IFusionCacheDistributedLocker
{
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(2);

    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(50);

    ValueTask<object?> IFusionCacheDistributedLocker.AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        new(TakeAsync(lockName, timeout, token));

    // No thread is blocked without end: after two holders that took all of their time, this one runs its factory.
    object? IFusionCacheDistributedLocker.AcquireLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        BlockingCall.Run(leaving => TakeAsync(lockName, timeout, leaving), 2 * maxLockTime, token);

    // The token is ignored: a caller that was cancelled must release its lock too.
    ValueTask IFusionCacheDistributedLocker.ReleaseLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        new(ReleaseAsync(lockObj));

    void IFusionCacheDistributedLocker.ReleaseLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        BlockingCall.Run(_ => ReleaseAsync(lockObj), maxLockTime, CancellationToken.None);

    private static Task ReleaseAsync(object? held) => (held as ClusterLock)?.ReleaseAsync() ?? Task.CompletedTask;

    private async Task<object?> TakeAsync(string name, TimeSpan timeout, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        CacheKey key = AnyText.KeyOf(prefix + name);
        long began = time.GetTimestamp();
        for (TimeSpan pause = ShortestPause; ; pause = 2 * pause < LongestPause ? 2 * pause : LongestPause)
        {
            if (await ClusterLock.TryTakeAsync(group, key, maxLockTime, time) is { } held) return held;
            TimeSpan left = timeout == Timeout.InfiniteTimeSpan ? pause : timeout - time.GetElapsedTime(began);
            if (left <= TimeSpan.Zero) return null;
            await Task.Delay(left < pause ? left + ShortestPause : pause, time, token);
        }
    }
}
