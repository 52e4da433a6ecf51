namespace Pinyon.Versions;

/// <summary>Extension methods that wait for a task without treating a timeout as an error.</summary>
internal static class Waits
{
    /// <summary>
    /// Waits up to <paramref name="limit"/> for a task to complete. Does not throw if the task fails or the wait times
    /// out.
    /// </summary>
    /// <returns>True if the task has completed, successfully or not.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled before the task completed.</exception>
    public static async ValueTask<bool> EndsWithinAsync(
        this Task task, TimeSpan limit, TimeProvider time, CancellationToken cancellationToken)
    {
        await task.WaitAsync(limit, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        if (!task.IsCompleted) cancellationToken.ThrowIfCancellationRequested();
        return task.IsCompleted;
    }
}
