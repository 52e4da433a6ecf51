namespace Pinyon.Testing.InProcess;

/// <summary>
/// A task scheduler that runs each task synchronously on the thread that starts it. Tests use it to run loaders
/// deterministically, without loader threads.
/// </summary>
internal sealed class ImmediateScheduler : TaskScheduler
{
    protected override void QueueTask(Task task) => TryExecuteTask(task);

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => TryExecuteTask(task);

    protected override IEnumerable<Task> GetScheduledTasks() => [];
}
