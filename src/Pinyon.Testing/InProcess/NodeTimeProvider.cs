namespace Pinyon.Testing.InProcess;

/// <summary>One node's clocks in a world of many: its wall clock may be wrong, and the node may be frozen.</summary>
/// <remarks>
/// As for a process that is stopped and resumed: time passes, and timers that became due fire once each when it
/// resumes.
/// </remarks>
/// <param name="world">The time that all nodes share.</param>
/// <param name="ahead">How far the wall clock is ahead of the world's; negative = behind.</param>
internal sealed class NodeTimeProvider(ManualTimeProvider world, TimeSpan ahead = default) : TimeProvider
{
    private readonly List<Action> _due = [];
    private TimeSpan _ahead = ahead;
    private TaskCompletionSource? _thawed;

    public override long TimestampFrequency => world.TimestampFrequency;

    public bool IsFrozen => _thawed is not null;

    /// <summary>When it was last resumed, as a timestamp.</summary>
    public long ThawedAt { get; private set; } = long.MinValue;

    public override DateTimeOffset GetUtcNow() => world.GetUtcNow() + _ahead;

    public override long GetTimestamp() => world.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Action fire = () => callback(state);
        return new HeldTimer(world.CreateTimer(_ => FireOrHold(fire), state: null, dueTime, period), fire, _due);
    }

    /// <summary>Sets the wall clock forward, or back.</summary>
    public void Jump(TimeSpan time) => _ahead += time;

    public void Freeze() => _thawed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Thaw()
    {
        TaskCompletionSource? thawed = _thawed;
        _thawed = null;
        ThawedAt = world.GetTimestamp();
        while (TakeDue() is { } fire) fire();   // one that fires may dispose others
        thawed?.SetResult();
    }

    /// <summary>Completes when the node runs.</summary>
    public Task WhenRunningAsync() => _thawed?.Task ?? Task.CompletedTask;

    private void FireOrHold(Action fire)
    {
        if (!IsFrozen)
        {
            fire();
            return;
        }

        lock (_due)
        {
            if (!_due.Contains(fire)) _due.Add(fire);
        }
    }

    private Action? TakeDue()
    {
        lock (_due)
        {
            if (_due is not [var first, ..]) return null;
            _due.RemoveAt(0);
            return first;
        }
    }

    /// <summary>A timer that is disposed while its node is frozen does not fire when that goes on.</summary>
    private sealed class HeldTimer(ITimer inner, Action fire, List<Action> due) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => inner.Change(dueTime, period);

        public void Dispose()
        {
            lock (due) due.Remove(fire);
            inner.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            lock (due) due.Remove(fire);
            return inner.DisposeAsync();
        }
    }
}
