using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>Owns the tasks that no caller awaits: logs their failures, and tells them when to stop.</summary>
/// <remarks>
/// A cancelled task has not failed, and neither has a task that uses a disposed object after <see cref="Dispose"/>.
/// </remarks>
internal sealed class BackgroundTasks(ILogger logger) : IDisposable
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

    /// <summary>Logs the failure of a task that has already been started.</summary>
    public void Observe(Task task)
    {
        if (task.IsCompleted) LogIfFailed(task);
        else task.GetAwaiter().UnsafeOnCompleted(() => LogIfFailed(task));
    }

    /// <summary>Cancels <see cref="Stopping"/>. Does not wait for the tasks.</summary>
    public void Dispose() => _stopping.Cancel();

    private static async Task RunDetachedAsync(Func<Task> work)
    {
        Activity.Current = null;

        // Unlike Task.Run, this keeps the synchronization context, on which virtual time depends.
        await Task.Yield();
        await work();
    }

    private void LogIfFailed(Task task)
    {
        if (task.Exception?.InnerException is not { } exception) return;
        bool isCausedByShutdown = exception is ObjectDisposedException && _stopping.IsCancellationRequested;
        if (!isCausedByShutdown) NodeLog.BackgroundTaskFailed(logger, exception);
    }
}
