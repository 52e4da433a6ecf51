namespace Pinyon.Loading;

/// <inheritdoc cref="ILoadBatchStep"/>
/// <param name="scheduler">Decides when the queue is executed.</param>
/// <param name="kind">How the step is ordered relative to the factory.</param>
/// <param name="execute">
/// Returns one result per request. Its token is cancelled when all of the requests have been cancelled.
/// </param>
internal sealed class LoadBatchStep<TRequest, TResult>(
    LoadBatchScheduler scheduler,
    LoadBatchStepKind kind,
    Func<TRequest[], CancellationToken, ValueTask<TResult[]>> execute)
    : ILoadBatchStep
{
    private List<Submission> _queue = [];

    public LoadBatchStepKind Kind => kind;

    /// <summary>Queues a key's request, and pauses the key unless this is a background step.</summary>
    public Task<TResult> SubmitAsync(LoadBatchMember member, TRequest request, CancellationToken cancellationToken)
    {
        var submission = new Submission(member, request, cancellationToken);
        using (scheduler.Lock.Enter())
        {
            _queue.Add(submission);
            if (kind is not LoadBatchStepKind.Background) scheduler.Pause(member);
            else if (_queue.Count == 1) _ = scheduler.StartSoonAsync(this);
        }

        return submission.Completion.Task.WaitAsync(cancellationToken);
    }

    public bool TryStartLocked()
    {
        if (_queue.Count == 0) return false;

        List<Submission> submissions = _queue;
        _queue = [];
        _ = RunAsync(submissions);
        return true;
    }

    // Never throws: the submissions receive any exception.
    private async Task RunAsync(List<Submission> submissions)
    {
        await IoThread.LeaveAsync(); // Leave the scheduler's lock.
        TResult[] results = [];
        Exception? error = null;
        try
        {
            results = await ExecuteAsync(submissions);
        }
        catch (Exception exception)
        {
            error = exception;
        }

        // A cancelled key no longer waits for its result and may have finished, so it must not count as running.
        IEnumerable<Submission> waiting = submissions.Where(static each => !each.Token.IsCancellationRequested);
        scheduler.CompleteStep(kind, waiting.Select(static each => each.Member));
        for (int i = 0; i < submissions.Count; i++)
        {
            Submission submission = submissions[i];
            if (submission.Token.IsCancellationRequested) submission.Completion.SetCanceled(submission.Token);
            else if (error is not null) submission.Completion.SetException(error);
            else submission.Completion.SetResult(results[i]);
        }
    }

    private async Task<TResult[]> ExecuteAsync(List<Submission> submissions)
    {
        using var allCancelled = new CancellationTokenSource();
        int remaining = submissions.Count;
        List<CancellationTokenRegistration> registrations = submissions.ConvertAll(each => each.Token.Register(() =>
        {
            if (Interlocked.Decrement(ref remaining) == 0) allCancelled.Cancel();
        }));
        try
        {
            return await execute([.. submissions.Select(static each => each.Request)], allCancelled.Token);
        }
        finally
        {
            foreach (CancellationTokenRegistration registration in registrations) await registration.DisposeAsync();
        }
    }

    private sealed record Submission(LoadBatchMember Member, TRequest Request, CancellationToken Token)
    {
        public TaskCompletionSource<TResult> Completion { get; } = new();
    }
}

/// <summary>
/// One stage of a batch <c>GetOrCreateAsync</c> call, such as reading from the cluster or calling the factory. The step
/// collects a request from each key that reaches the stage, and executes the collected requests as one operation.
/// </summary>
internal interface ILoadBatchStep
{
    LoadBatchStepKind Kind { get; }

    /// <summary>Starts executing the queued requests. The caller holds <see cref="LoadBatchScheduler.Lock"/>.</summary>
    /// <returns>False if the queue is empty.</returns>
    bool TryStartLocked();
}

/// <summary>Specifies how a step of a batch call is ordered relative to the batch's factory.</summary>
internal enum LoadBatchStepKind
{
    /// <summary>
    /// The step can find more keys to load, and waits for no other caller. The factory starts after it has finished.
    /// </summary>
    Preparation,

    /// <summary>The step calls the factory.</summary>
    Factory,

    /// <summary>The step can execute at the same time as the factory.</summary>
    Independent,

    /// <summary>
    /// The step serves keys that are waiting for the factory, so it neither pauses nor resumes them. It executes
    /// shortly after its first request.
    /// </summary>
    Background,
}
