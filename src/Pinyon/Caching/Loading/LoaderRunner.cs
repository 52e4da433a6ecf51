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

    /// <summary>Creates one call of the loader, which the caller must pass to <see cref="Start"/>.</summary>
    /// <param name="request">The first request of the call.</param>
    /// <param name="onCompleted">Is invoked once with one result per key, possibly synchronously.</param>
    /// <param name="onClosing">The <see cref="LoaderInvocation.OnClosing"/> callback.</param>
    public LoaderInvocation Create(
        LoadRequest request,
        Action<LoaderInvocation, LoadResult[]> onCompleted,
        Action<LoaderInvocation>? onClosing = null)
    {
        return new LoaderInvocation(loader, Limiter, time, request, OnCompleted) { OnClosing = onClosing };

        void OnCompleted(LoaderInvocation completed, LoadResult[] results)
        {
            try
            {
                onCompleted(completed, results);
            }
            finally
            {
                _invocations.TryRemove(completed, out _);
                if (IsStopped && _invocations.IsEmpty) _drained.TrySetResult();
            }
        }
    }

    /// <summary>Starts or queues a call.</summary>
    public void Start(LoaderInvocation invocation)
    {
        // Add the call before starting it, because it can complete synchronously and then removes itself.
        _invocations[invocation] = true;
        if (!IsStopped) invocation.Start();
        if (IsStopped) invocation.Abort();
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
