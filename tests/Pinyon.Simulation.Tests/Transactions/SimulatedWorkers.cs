namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Lets a node's slow procedures take virtual time, during which they can be cancelled or time out.</summary>
/// <remarks>
/// Time cannot pass within a procedure. Each attempt on a worker therefore starts after a short delay, and interrupts
/// itself until the procedure's duration has passed.
/// </remarks>
internal sealed class SimulatedWorkers(TimeProvider time, Func<TimeSpan> nextDuration) : TaskScheduler
{
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The end of each running procedure, by the memory of its argument.</summary>
    private readonly Dictionary<ReadOnlyMemory<byte>, Deadline> _ends = [];

    /// <summary>Moves a procedure to a worker, and returns once it has spent its duration there.</summary>
    public void Occupy(WorkMeter meter, ReadOnlyMemory<byte> argument)
    {
        if (meter.IsInline) _ends.Remove(argument);
        meter.Add(WorkMeter.SliceCost + 1);
        if (meter.IsInline) throw new RuleException("A slow procedure cannot leave its I/O thread.", "It is sealed.");

        if (!_ends.ContainsKey(argument)) _ends[argument] = Deadline.After(nextDuration(), time);
        if (_ends[argument].Remaining > AttemptDelay) throw new WorkInterruptedException();
    }

    protected override void QueueTask(Task task) =>
        time.CreateTimer(_ => TryExecuteTask(task), state: null, AttemptDelay, Timeout.InfiniteTimeSpan);

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks() => [];
}
