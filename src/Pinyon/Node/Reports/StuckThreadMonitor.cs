using System.Collections.Immutable;

namespace Pinyon.Reports;

/// <summary>Detects a shared thread of a node that has stopped making progress. No input should cause that.</summary>
internal sealed class StuckThreadMonitor(WorkerPool workers)
{
    /// <summary>How long a step that should take a millisecond may last before its thread counts as stuck.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private ImmutableHashSet<IoThreadGroup> _groups = [];

    /// <summary>Decides when a stuck tick or I/O thread makes the node useless.</summary>
    public StallWatchdog Watchdog { get; } = new();

    /// <summary>A description of a stuck thread, or null.</summary>
    public string? Problem
    {
        get
        {
            if (Watchdog.Problem is { } stalled) return stalled;
            if (_groups.FirstOrDefault(static group => group.LongestTurn > Timeout) is { } stuck)
            {
                return $"The thread '{stuck.Name}' is stuck, so its connections get no replies.";
            }

            return workers.LongestSlice > Timeout ? "A worker thread is stuck, so its keys stay locked." : null;
        }
    }

    /// <summary>Adds the threads that serve some of the node's connections.</summary>
    public void Watch(IoThreadGroup group)
    {
        if (!ImmutableInterlocked.Update(ref _groups, all => all.Add(group))) return;
        foreach (IoThread thread in group.Threads) Watchdog.Watch(group.Name, () => thread.TurnStartedAt);
    }
}
