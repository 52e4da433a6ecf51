using System.Collections.Concurrent;

namespace Pinyon.Loading;

/// <summary>
/// The one place that starts a group's loader, within the limit on concurrent loads and the load timeout. It tracks the
/// calls until they have completed.
/// </summary>
internal sealed class LoaderRunner(GroupOptions options, LoaderInvoker loader, MonotonicTime clock, TimeProvider time)
    : IAsyncDisposable
{
    private readonly ConcurrentDictionary<LoaderInvocation, bool> _invocations = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _isStopped;

    public LoadLimiter Limiter { get; } = new(options.MaxConcurrentLoads, clock);

    /// <inheritdoc cref="LoaderInvoker.Scheduler"/>
    public TaskScheduler Scheduler => loader.Scheduler;

    /// <summary>Whether the node is shutting down, so that every call is aborted.</summary>
    public bool IsStopped => Volatile.Read(ref _isStopped) != 0;

    /// <summary>Starts or queues one call of the loader.</summary>
    /// <param name="flights">The loads, one per key.</param>
    /// <param name="purpose">Tells the loader whether the call is a refresh.</param>
    /// <param name="deadline">
    /// The monotonic time until which the call may be queued. With null, it waits behind all calls that have one.
    /// </param>
    /// <param name="onCompleted">Is invoked once with one result per key, possibly synchronously.</param>
    public LoaderInvocation Start(
        IReadOnlyList<Flight> flights,
        LoadPurpose purpose,
        TimeSpan? deadline,
        Action<IReadOnlyList<Flight>, LoadResult[]> onCompleted)
    {
        var invocation = new LoaderInvocation(loader, Limiter, time, flights, purpose, deadline, OnCompleted);

        // Add the call before starting it, because it can complete synchronously and then removes itself.
        _invocations[invocation] = true;
        if (!IsStopped) invocation.Start();
        if (IsStopped) invocation.Abort();
        return invocation;

        void OnCompleted(LoaderInvocation completed, LoadResult[] results)
        {
            try
            {
                onCompleted(flights, results);
            }
            finally
            {
                _invocations.TryRemove(completed, out _);
                if (IsStopped && _invocations.IsEmpty) _drained.TrySetResult();
            }
        }
    }

    /// <summary>Aborts all calls. Their waiting callers get a timeout.</summary>
    public async ValueTask DisposeAsync()
    {
        Interlocked.Exchange(ref _isStopped, 1);
        foreach (LoaderInvocation invocation in _invocations.Keys) invocation.Abort();
        if (_invocations.IsEmpty) _drained.TrySetResult();
        await _drained.Task;
        (Scheduler as DedicatedThreadScheduler)?.ReleaseIdleThreads();
    }
}
