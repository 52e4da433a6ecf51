using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Checks whether this process's thread pool runs work items, on behalf of members that want to transfer a large
/// message.
/// </summary>
/// <remarks>
/// Peer connections have their own threads, but bulk connections need the thread pool. A node whose pool is blocked
/// would therefore look healthy while every large transfer times out. Once a check has waited for
/// <see cref="BlockedAfter"/> while the pool completed almost nothing, the node rejects all requests until the pool
/// runs again, so that all members agree to use its fallback nodes. Only large transfers start a check, so a node that
/// serves only small values continues. A pool that is working through a long queue is not blocked: an overload usually
/// affects all members at once, and failing over would then add misses and stale reads to it.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "A check needs no cancellation, and holds no resource.")]
internal sealed class ThreadPoolMonitor(TimeProvider time, ILogger logger)
{
    /// <summary>How long a check must have waited without progress before the pool counts as blocked.</summary>
    public static readonly TimeSpan BlockedAfter = TimeSpan.FromSeconds(1);

    /// <summary>The number of work items that a running pool completes in <see cref="BlockedAfter"/>.</summary>
    public const int MinCompletedItems = 200;

    private readonly Lock _lock = new();
    private readonly BackgroundTasks _tasks = new(logger);
    private TaskCompletionSource<bool>? _check;
    private long _intervalStartedAt;
    private long _completedBeforeInterval;
    private volatile bool _isBlocked;

    public bool IsBlocked => _isBlocked;

    /// <summary>A function that returns the number of work items that the thread pool has completed.</summary>
    public Func<long> CountCompletedItems { get; init; } = static () => ThreadPool.CompletedWorkItemCount;

    /// <summary>
    /// Starts a check, or joins the one that is waiting for the thread pool. Timers need the thread pool too, so only a
    /// later call can notice that a check has waited too long.
    /// </summary>
    /// <returns>True once the pool has run a work item, or false if the pool is blocked.</returns>
    public Task<bool> CheckAsync()
    {
        TaskCompletionSource<bool> check;
        bool isNew;
        bool hasJustBlocked;
        lock (_lock)
        {
            isNew = _check is null;
            if (isNew || HasProgressed()) StartInterval();
            check = _check ??= new TaskCompletionSource<bool>();
            hasJustBlocked = !_isBlocked && time.GetElapsedTime(_intervalStartedAt) >= BlockedAfter;
            if (hasJustBlocked) _isBlocked = true;
        }

        if (isNew) _tasks.Defer(() => Complete(check));
        if (hasJustBlocked)
        {
            check.TrySetResult(false);
            PeerConnectionLog.ThreadPoolBlocked(logger);
        }

        return check.Task;
    }

    private bool HasProgressed() => CountCompletedItems() - _completedBeforeInterval >= MinCompletedItems;

    private void StartInterval()
    {
        _intervalStartedAt = time.GetTimestamp();
        _completedBeforeInterval = CountCompletedItems();
    }

    /// <summary>Completes a check. Runs on the thread pool, which proves that the pool is not blocked.</summary>
    private void Complete(TaskCompletionSource<bool> check)
    {
        bool wasBlocked;
        lock (_lock)
        {
            wasBlocked = _isBlocked;
            _isBlocked = false;
            _check = null;
        }

        check.TrySetResult(true);
        if (wasBlocked) PeerConnectionLog.ThreadPoolRecovered(logger);
    }
}
