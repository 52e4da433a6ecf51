using System.Collections.Immutable;

namespace Pinyon.Scheduling;

/// <summary>
/// Detects a thread that has had work for <see cref="Timeout"/> without finishing a step, as in a deadlock. It takes no
/// lock, and its checks must run on a thread of their own.
/// </summary>
/// <remarks>
/// The watchdog counts its own checks instead of reading a clock, so a pause of the whole process counts as one
/// interval. A thread that is only short of processor time finishes a step now and then, which restarts the count.
/// </remarks>
internal sealed class StallWatchdog
{
    /// <summary>The step of a thread that has no work.</summary>
    public const long Idle = 0;

    /// <summary>The number of consecutive checks that must find a thread in the same step.</summary>
    public const int MaxStalledChecks = 15;

    /// <summary>The time between two calls of <see cref="Check"/>.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    public static readonly TimeSpan Timeout = MaxStalledChecks * Interval;

    private ImmutableList<WatchedThread> _threads = [];

    /// <summary>Receives the <see cref="Problem"/> when a thread has stalled.</summary>
    public Action<string>? OnStalled { get; set; }

    /// <summary>A sentence that names a stalled thread, or null. It is null as soon as that thread continues.</summary>
    public string? Problem => _threads.Find(static thread => thread.IsStalled) is { } stalled
        ? $"The thread '{stalled.Name}' has made no progress for {Timeout.TotalSeconds:0} s."
        : null;

    /// <summary>Starts to watch a thread.</summary>
    /// <param name="name">The thread's name.</param>
    /// <param name="readStep">Returns a number that changes with every step, or <see cref="Idle"/>.</param>
    public void Watch(string name, Func<long> readStep) =>
        ImmutableInterlocked.Update(ref _threads, all => all.Add(new WatchedThread(name, readStep)));

    public void Check()
    {
        foreach (WatchedThread thread in _threads) thread.Check();
        if (Problem is { } problem) OnStalled?.Invoke(problem);
    }

    private sealed class WatchedThread(string name, Func<long> readStep)
    {
        private long _step = Idle;
        private volatile int _stalledChecks;

        public string Name => name;

        public bool IsStalled => _stalledChecks >= MaxStalledChecks && readStep() == Volatile.Read(ref _step);

        public void Check()
        {
            long step = readStep();
            _stalledChecks = step != Idle && step == _step ? _stalledChecks + 1 : 0;
            Volatile.Write(ref _step, step);
        }
    }
}
