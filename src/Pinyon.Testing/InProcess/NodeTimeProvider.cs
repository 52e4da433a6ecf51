namespace Pinyon.Testing.InProcess;

/// <summary>
/// The clock of one simulated node. It follows a shared virtual clock, and can simulate wall-clock skew and process
/// pauses.
/// </summary>
/// <remarks>
/// While the node is frozen, time passes but its timers do not fire. When the node resumes, each timer that became due
/// fires once, as in a process that was suspended and resumed.
/// </remarks>
/// <param name="sharedClock">The virtual clock that all nodes share.</param>
/// <param name="skew">
/// The offset of this node's wall clock from the shared clock. A negative offset puts the node's clock behind.
/// </param>
internal sealed class NodeTimeProvider(ManualTimeProvider sharedClock, TimeSpan skew = default)
    : TimeProvider, IVirtualTime
{
    private readonly List<Action> _deferredCallbacks = [];
    private TimeSpan _skew = skew;
    private TaskCompletionSource? _thawed;

    public override long TimestampFrequency => sharedClock.TimestampFrequency;

    public bool IsFrozen => _thawed is not null;

    /// <summary>
    /// The timestamp at which the node last resumed from a simulated pause, or <see cref="long.MinValue"/> if it never
    /// has.
    /// </summary>
    public long ThawedAt { get; private set; } = long.MinValue;

    public override DateTimeOffset GetUtcNow() => sharedClock.GetUtcNow() + _skew;

    public override long GetTimestamp() => sharedClock.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Action fire = () => callback(state);
        return new DeferrableTimer(
            sharedClock.CreateTimer(_ => FireOrDefer(fire), state: null, dueTime, period), fire, _deferredCallbacks);
    }

    /// <summary>
    /// Shifts the node's wall clock by <paramref name="time"/>, which may be negative. Timestamps and timers are not
    /// affected.
    /// </summary>
    public void ShiftWallClock(TimeSpan time) => _skew += time;

    public void Freeze() => _thawed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Thaw()
    {
        TaskCompletionSource? thawed = _thawed;
        _thawed = null;
        ThawedAt = sharedClock.GetTimestamp();
        // Run the timer callbacks that became due while the node was frozen. Dequeue them one at a time, because a
        // callback may dispose another timer, whose queued callback must then not run.
        while (DequeueDeferred() is { } fire) fire();
        thawed?.SetResult();
    }

    /// <summary>
    /// Returns a task that completes when the node resumes, or a completed task if the node is not frozen.
    /// </summary>
    public Task WhenRunningAsync() => _thawed?.Task ?? Task.CompletedTask;

    private void FireOrDefer(Action fire)
    {
        if (!IsFrozen)
        {
            fire();
            return;
        }

        lock (_deferredCallbacks)
        {
            if (!_deferredCallbacks.Contains(fire)) _deferredCallbacks.Add(fire);
        }
    }

    private Action? DequeueDeferred()
    {
        lock (_deferredCallbacks)
        {
            if (_deferredCallbacks is not [var first, ..]) return null;
            _deferredCallbacks.RemoveAt(0);
            return first;
        }
    }

    /// <summary>
    /// Wraps a timer so that disposing it also cancels a callback that was deferred while the node was frozen.
    /// </summary>
    private sealed class DeferrableTimer(ITimer inner, Action fire, List<Action> deferredCallbacks) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => inner.Change(dueTime, period);

        public void Dispose()
        {
            lock (deferredCallbacks) deferredCallbacks.Remove(fire);
            inner.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            lock (deferredCallbacks) deferredCallbacks.Remove(fire);
            return inner.DisposeAsync();
        }
    }
}
