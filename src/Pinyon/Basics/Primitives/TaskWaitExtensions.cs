namespace Pinyon.Primitives;

/// <summary>Extension methods that wait for a task without treating a timeout as an error.</summary>
internal static class TaskWaitExtensions
{
    /// <summary>
    /// Waits up to <paramref name="timeout"/> for a task to complete. Does not throw if the task fails or the wait
    /// times out.
    /// </summary>
    /// <returns>True if the task has completed, successfully or not.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled before the task completed.</exception>
    public static async ValueTask<bool> CompletesWithinAsync(
        this Task task, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        // WaitAsync rounds down to whole milliseconds. A caller that waits in a loop until a deadline would then spin
        // during the last millisecond.
        var roundedUp = TimeSpan.FromMilliseconds((long)Math.Ceiling(timeout.TotalMilliseconds));
        await task.WaitAsync(roundedUp, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        if (!task.IsCompleted) cancellationToken.ThrowIfCancellationRequested();
        return task.IsCompleted;
    }
}
