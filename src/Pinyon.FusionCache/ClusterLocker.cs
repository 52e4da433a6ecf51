using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Serialization;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Pinyon.FusionCache;

/// <summary>
/// A FusionCache distributed locker that lets only one application instance at a time run the factory for a key.
/// </summary>
/// <remarks>
/// Waiters poll with exponential backoff. FusionCache acquires its in-memory lock first, so each instance has at most
/// one waiter per key.
/// </remarks>
internal sealed class ClusterLocker(CacheGroup group, string prefix, TimeSpan maxLockTime, TimeProvider time)
    : IFusionCacheDistributedLocker
{
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromMilliseconds(2);

    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromMilliseconds(50);

    ValueTask<object?> IFusionCacheDistributedLocker.AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        new(AcquireAsync(lockName, timeout, token));

    // Acquires the distributed lock synchronously. Waits for at most twice the maximum lock time, so that no thread
    // blocks forever. If the wait times out, FusionCache runs the caller's factory without the lock.
    object? IFusionCacheDistributedLocker.AcquireLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        BlockingCall.Run(linkedToken => AcquireAsync(lockName, timeout, linkedToken), 2 * maxLockTime, token);

    // Releases the distributed lock. Ignores the cancellation token, because the lock must be released even if the
    // caller was canceled.
    ValueTask IFusionCacheDistributedLocker.ReleaseLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        new(ReleaseAsync(lockObj));

    void IFusionCacheDistributedLocker.ReleaseLock(
        string cacheName, string cacheInstanceId, string operationId, string key, string lockName,
        object? lockObj, ILogger? logger, CancellationToken token) =>
        BlockingCall.Run(_ => ReleaseAsync(lockObj), maxLockTime, CancellationToken.None);

    private static Task ReleaseAsync(object? acquired)
    {
        using var scope = CallerContext.Leave();
        return (acquired as ClusterLock)?.ReleaseAsync() ?? Task.CompletedTask;
    }

    private async Task<object?> AcquireAsync(string name, TimeSpan timeout, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        token.ThrowIfCancellationRequested();
        CacheKey key = KeyNormalizer.ToKey(prefix + name);
        long startTimestamp = time.GetTimestamp();
        for (TimeSpan interval = MinPollInterval; ;
            interval = 2 * interval < MaxPollInterval ? 2 * interval : MaxPollInterval)
        {
            if (await ClusterLock.TryAcquireAsync(group, key, maxLockTime, time) is { } acquired) return acquired;
            TimeSpan remaining = timeout == Timeout.InfiniteTimeSpan
                ? interval
                : timeout - time.GetElapsedTime(startTimestamp);
            if (remaining <= TimeSpan.Zero) return null;
            await Task.Delay(remaining < interval ? remaining + MinPollInterval : interval, time, token);
        }
    }
}
