namespace Pinyon.Testing.InProcess;

/// <summary>A clock that stands still until a test moves it.</summary>
/// <remarks>
/// <see cref="Advance"/> goes from timer to timer: each fires at its own time, in the order of due times and then of
/// setting, on the thread that advances. What a timer sets up within the span fires within the same call.
/// FakeTimeProvider of Microsoft.Extensions.TimeProvider.Testing serves all other tests; it jumps to the end of the
/// span before any timer fires, cannot go to the next timer, and does not tell when a timer has been set.
/// </remarks>
internal sealed class ManualTimeProvider : TimeProvider
{
    private readonly Lock _lock = new();

    // A timer that is set again or removed leaves its entry behind: only that of its last setting counts.
    private readonly PriorityQueue<ManualTimer, (TimeSpan Due, long Sequence)> _timers = new();
    private readonly List<(int Count, TaskCompletionSource Reached)> _waiters = [];
    private readonly DateTimeOffset _start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private long _ticks;
    private long _sequence;
    private int _pending;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>How many timers are set and have not fired.</summary>
    public int PendingTimers
    {
        get
        {
            lock (_lock)
            {
                return _pending;
            }
        }
    }

    /// <summary>The time since this clock was made.</summary>
    public TimeSpan Elapsed
    {
        get => new(Volatile.Read(ref _ticks));
        private set => Volatile.Write(ref _ticks, value.Ticks);
    }

    /// <summary>The time until the next timer falls due; null if none is set.</summary>
    public TimeSpan? UntilNext
    {
        get
        {
            lock (_lock)
            {
                return PeekLocked()?.Due - Elapsed;
            }
        }
    }

    public override DateTimeOffset GetUtcNow() => _start + Elapsed;

    public override long GetTimestamp() => Elapsed.Ticks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new ManualTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Completes as soon as this many timers are set: the code under test has begun to wait.</summary>
    public Task WhenTimersAsync(int count)
    {
        lock (_lock)
        {
            if (_pending >= count)
            {
                return Task.CompletedTask;
            }

            var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiters.Add((count, reached));
            return reached.Task;
        }
    }

    /// <summary>Moves the time on and fires what falls due on the way.</summary>
    public void Advance(TimeSpan span)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(span, TimeSpan.Zero);
        TimeSpan target = Elapsed + span;
        while (TakeNext(target) is { } timer)
        {
            timer.Fire();
        }

        lock (_lock)
        {
            Elapsed = target;
        }
    }

    /// <summary>Moves the time on to the next timer that falls due, and fires it.</summary>
    /// <returns>Whether there was one.</returns>
    public bool AdvanceToNext()
    {
        ManualTimer? timer = TakeNext(TimeSpan.MaxValue);
        timer?.Fire();
        return timer is not null;
    }

    internal void Set(ManualTimer timer, TimeSpan dueTime, TimeSpan period)
    {
        lock (_lock)
        {
            RemoveLocked(timer);
            timer.Period = period > TimeSpan.Zero ? period : Timeout.InfiniteTimeSpan;
            if (dueTime != Timeout.InfiniteTimeSpan)
            {
                Enqueue(timer, Elapsed + dueTime);
            }
        }
    }

    internal void Remove(ManualTimer timer)
    {
        lock (_lock)
        {
            RemoveLocked(timer);
        }
    }

    private void RemoveLocked(ManualTimer timer)
    {
        _pending -= timer.IsSet ? 1 : 0;
        timer.Sequence = ManualTimer.NotSet;
    }

    private ManualTimer? TakeNext(TimeSpan target)
    {
        lock (_lock)
        {
            if (PeekLocked() is not var (next, due) || due > target) return null;
            _timers.Dequeue();
            RemoveLocked(next);
            Elapsed = due > Elapsed ? due : Elapsed;
            if (next.Period != Timeout.InfiniteTimeSpan) Enqueue(next, due + next.Period);
            return next;
        }
    }

    private (ManualTimer Timer, TimeSpan Due)? PeekLocked()
    {
        while (_timers.TryPeek(out ManualTimer? next, out (TimeSpan Due, long Sequence) first))
        {
            if (next.Sequence == first.Sequence) return (next, first.Due);
            _timers.Dequeue();   // it was set again or removed
        }

        return null;
    }

    private void Enqueue(ManualTimer timer, TimeSpan due)
    {
        timer.Sequence = ++_sequence;
        _timers.Enqueue(timer, (due, timer.Sequence));
        _pending++;
        if (_waiters.Count == 0) return;
        foreach (var (_, reached) in _waiters.Where(waiter => waiter.Count <= _pending))
        {
            reached.TrySetResult();
        }

        _waiters.RemoveAll(waiter => waiter.Reached.Task.IsCompleted);
    }
}
