namespace Pinyon.Loading;

/// <summary>Decides when the requests that the keys of one batch call have queued are executed together.</summary>
/// <remarks>
/// A batch call processes each key with the code of a single-key call. Where that code would send a request or call the
/// factory, it adds a request to an <see cref="ILoadBatchStep"/> and waits. A key is <i>running</i> until it waits or
/// finishes. Once no key is running, no further request is about to arrive, so the steps execute their requests.
/// A key that waits for another caller's load also counts as waiting. The batch therefore calls its factory without
/// that key, which prevents two batches with common keys from waiting for each other forever.
/// </remarks>
internal sealed class LoadBatchScheduler(TimeProvider time)
{
    /// <summary>
    /// How long a background request waits for those of the other keys, whose timers fire at nearly the same time.
    /// </summary>
    private static readonly TimeSpan BackgroundDelay = TimeSpan.FromMilliseconds(10);

    private readonly HashSet<LoadBatchMember> _running = [];
    private readonly Dictionary<Delegate, ILoadBatchStep> _steps = [];

    /// <summary>The number of executing steps after which more keys may need the factory.</summary>
    private int _preparations;

    /// <summary>Guards this scheduler and the queues of its steps.</summary>
    public OrderedLock Lock { get; } = new();

    /// <summary>Returns the step that executes its queued requests with <paramref name="execute"/>.</summary>
    public LoadBatchStep<TRequest, TResult> GetStep<TRequest, TResult>(
        LoadBatchStepKind kind, Func<TRequest[], CancellationToken, ValueTask<TResult[]>> execute)
    {
        using (Lock.Enter())
        {
            if (_steps.TryGetValue(execute, out ILoadBatchStep? known)) return (LoadBatchStep<TRequest, TResult>)known;

            var step = new LoadBatchStep<TRequest, TResult>(this, kind, execute);
            _steps.Add(execute, step);
            return step;
        }
    }

    /// <summary>Starts a <see cref="LoadBatchStepKind.Background"/> step after a short delay. Never throws.</summary>
    public async Task StartSoonAsync(ILoadBatchStep step)
    {
        await Task.Delay(BackgroundDelay, time, CancellationToken.None);
        using (Lock.Enter()) step.TryStartLocked();
    }

    /// <summary>Marks a key as running. Queued requests wait until <see cref="Pause"/> is called for the key.</summary>
    public void Resume(LoadBatchMember member)
    {
        using (Lock.Enter()) _running.Add(member);
    }

    /// <summary>Marks a key as waiting or finished, and executes the queued requests if no key is running.</summary>
    public void Pause(LoadBatchMember member)
    {
        using (Lock.Enter())
        {
            _running.Remove(member);
            StartStepsLocked();
        }
    }

    /// <summary>Records that a step has executed, and marks the keys that receive its results as running.</summary>
    public void CompleteStep(LoadBatchStepKind kind, IEnumerable<LoadBatchMember> resumed)
    {
        using (Lock.Enter())
        {
            if (kind is not LoadBatchStepKind.Background) _running.UnionWith(resumed);
            if (kind is LoadBatchStepKind.Preparation) _preparations--;
            StartStepsLocked();
        }
    }

    private void StartStepsLocked()
    {
        if (_running.Count > 0) return;

        _preparations += StartStepsLocked(LoadBatchStepKind.Preparation);
        StartStepsLocked(LoadBatchStepKind.Independent);
        if (_preparations == 0) StartStepsLocked(LoadBatchStepKind.Factory);
    }

    private int StartStepsLocked(LoadBatchStepKind kind)
    {
        int started = 0;
        foreach (ILoadBatchStep step in _steps.Values)
        {
            if (step.Kind == kind && step.TryStartLocked()) started++;
        }

        return started;
    }
}
