using System.Runtime.CompilerServices;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Awaits a task without the thread pool. An ordinary await queues its continuation to the pool if the task completes
/// while the continuation is being registered, and the pool may be blocked.
/// </summary>
internal readonly struct InlineAwaiter(Task task) : INotifyCompletion
{
    public bool IsCompleted => task.IsCompleted;

    public InlineAwaiter GetAwaiter() => this;

    public void GetResult() => task.GetAwaiter().GetResult();

    public void OnCompleted(Action continuation) => _ = task.ContinueWith(
        _ => continuation(),
        CancellationToken.None,
        TaskContinuationOptions.ExecuteSynchronously,
        TaskScheduler.Default);
}
