namespace Pinyon.AspNetCore.Hybrid.Batching;

/// <summary>A queue of requests of one kind from the keys of a batch call, which are executed together.</summary>
internal interface IBatchStep
{
    BatchStepKind Kind { get; }

    /// <summary>Starts executing the queued requests. The caller holds <see cref="BatchScheduler.Lock"/>.</summary>
    /// <returns>False if the queue is empty.</returns>
    bool TryStartLocked();
}
