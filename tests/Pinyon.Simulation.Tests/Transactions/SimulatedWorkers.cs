namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Runs each job of a node's workers after a delay in virtual time, which stands for its duration.</summary>
internal sealed class SimulatedWorkers(TimeProvider time, Func<TimeSpan> nextDuration) : TaskScheduler
{
    protected override void QueueTask(Task task) =>
        time.CreateTimer(_ => TryExecuteTask(task), state: null, nextDuration(), Timeout.InfiniteTimeSpan);

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks() => [];
}
