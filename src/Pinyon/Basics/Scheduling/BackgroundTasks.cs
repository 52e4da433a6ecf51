using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Pinyon.Scheduling;

/// <summary>Owns the tasks that no caller awaits: logs their failures, and tells them when to stop.</summary>
/// <remarks>
/// A cancelled task has not failed, and neither has a task that uses a disposed object after <see cref="Dispose"/>.
/// </remarks>
internal sealed partial class BackgroundTasks(ILogger logger) : IDisposable
{
    // Never disposed, so that a task can still read the token after shutdown. The source has no timer to release.
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>A token that is cancelled by <see cref="Dispose"/>.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>
    /// Starts <paramref name="work"/> off the caller's stack and outside the caller's trace, and logs its failure. The
    /// caller may hold a lock.
    /// </summary>
    public void Run(Func<Task> work) => Observe(RunDetachedAsync(work));

    /// <summary>Works like <see cref="Run"/>, but without the caller's async-local values, such as its user.</summary>
    public void RunWithoutContext(Func<Task> work)
    {
        using AsyncFlowControl suppressedFlow = ExecutionContext.SuppressFlow();
        Observe(RunDetachedAsync(work));
    }

    /// <summary>Does the same as <see cref="Run"/> for synchronous work.</summary>
    public void Defer(Action work) => Run(() =>
    {
        work();
        return Task.CompletedTask;
    });

    /// <summary>Logs the failure of a task that has already been started.</summary>
    public void Observe(Task task)
    {
        if (task.IsCompletedSuccessfully) return;

        // Unlike an await, this schedules nothing on the caller's context, which may belong to a loader or be blocked.
        // The continuation only logs, so it needs no observer itself.
        _ = task.ContinueWith(
            static (failed, tasks) => ((BackgroundTasks)tasks!).LogFailure(failed.Exception!.InnerException!),
            this,
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
    }

    /// <summary>Cancels <see cref="Stopping"/>. Does not wait for the tasks.</summary>
    public void Dispose() => _stopping.Cancel();

    private static async Task RunDetachedAsync(Func<Task> work)
    {
        Activity.Current = null;

        // Unlike Task.Run, this keeps the synchronization context, on which virtual time depends.
        await IoThread.LeaveAsync();
        await work();
    }

    private void LogFailure(Exception exception)
    {
        bool isCausedByShutdown = exception is ObjectDisposedException && _stopping.IsCancellationRequested;
        if (!isCausedByShutdown) BackgroundTaskFailed(logger, exception);
    }

    [LoggerMessage(64, LogLevel.Error, "A background task threw an unexpected exception.")]
    public static partial void BackgroundTaskFailed(ILogger logger, Exception exception);
}
