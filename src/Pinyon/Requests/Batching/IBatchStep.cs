namespace Pinyon.Requests.Batching;

/// <summary>
/// One stage of a batch <c>GetOrCreateAsync</c> call, such as reading from the cluster or calling the factory. The step
/// collects a request from each key that reaches the stage, and executes the collected requests as one operation.
/// </summary>
internal interface IBatchStep
{
    BatchStepKind Kind { get; }

    /// <summary>Starts executing the queued requests. The caller holds <see cref="BatchScheduler.Lock"/>.</summary>
    /// <returns>False if the queue is empty.</returns>
    bool TryStartLocked();
}
