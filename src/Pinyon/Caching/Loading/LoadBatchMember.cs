namespace Pinyon.Loading;

/// <summary>One key of a batch call. It combines the key's requests with those of the other keys.</summary>
internal sealed class LoadBatchMember(LoadBatchScheduler scheduler)
{
    /// <summary>Whether the key is left out of the batch's result, because a factory omitted it.</summary>
    public bool IsOmitted { get; set; }

    /// <inheritdoc cref="LoadBatchScheduler.Resume"/>
    public void Resume() => scheduler.Resume(this);

    /// <inheritdoc cref="LoadBatchScheduler.Pause"/>
    public void Pause() => scheduler.Pause(this);

    /// <summary>Queues a request, and returns its result.</summary>
    /// <param name="kind">Determines when the queued requests are executed.</param>
    /// <param name="execute">
    /// Executes the requests of all keys that passed the same method, and returns one result per request.
    /// </param>
    /// <param name="request">This key's request.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    public Task<TResult> SubmitAsync<TRequest, TResult>(
        LoadBatchStepKind kind,
        Func<TRequest[], CancellationToken, ValueTask<TResult[]>> execute,
        TRequest request,
        CancellationToken cancellationToken) =>
        scheduler.GetStep(kind, execute).SubmitAsync(this, request, cancellationToken);
}
