namespace Pinyon.Versions;

/// <summary>Waits whose end is no error.</summary>
internal static class Waits
{
    /// <summary>Waits for a task, or for a time. The task's own exception is not thrown.</summary>
    /// <returns>Whether the task has ended.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled first.</exception>
    public static async ValueTask<bool> EndsWithinAsync(
        this Task task, TimeSpan limit, TimeProvider time, CancellationToken cancellationToken)
    {
        await task.WaitAsync(limit, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        if (!task.IsCompleted) cancellationToken.ThrowIfCancellationRequested();
        return task.IsCompleted;
    }
}
