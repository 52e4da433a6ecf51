using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Blocking;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Pinyon.FusionCache;

/// <summary>
/// A FusionCache distributed locker that lets only one application instance at a time run the factory for a key.
/// </summary>
/// <remarks>
/// Waiters poll with exponential backoff. FusionCache acquires its in-memory lock first, so each instance has at most
/// one waiter per key.
/// </remarks>
internal sealed class ClusterLocker(Group group, string prefix, TimeSpan maxLockTime, TimeProvider time)
    : IFusionCacheDistributedLocker
{
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(2);

    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(50);

    ValueTask<object?> IFusionCacheDistributedLocker.AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        new(TakeAsync(lockName, timeout, token));

    // The synchronous wait is limited to twice the maximum lock time, so that no thread blocks forever. After that
    // time, the caller runs its factory without the lock.
    object? IFusionCacheDistributedLocker.AcquireLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        BlockingCall.Run(leaving => TakeAsync(lockName, timeout, leaving), 2 * maxLockTime, token);

    // The cancellation token is ignored, because a canceled caller must still release its lock.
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
