using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Testing.InProcess;

/// <summary>A virtual clock that advances only when a test tells it to.</summary>
/// <remarks>
/// <para>
/// <see cref="Advance"/> steps from timer to timer. Each timer fires at its own due time, on the advancing thread.
/// Timers with equal due times fire in the order in which they were set. A timer that a callback sets within the
/// advanced interval fires during the same call.
/// </para>
/// <para>
/// Other tests use <c>FakeTimeProvider</c> from Microsoft.Extensions.TimeProvider.Testing. That class jumps to the end
/// of the interval before it fires any timer, cannot advance to the next timer, and does not signal when a timer has
/// been set.
/// </para>
/// </remarks>
internal sealed class ManualTimeProvider : TimeProvider, IVirtualTime
{
    [SuppressMessage("ApiDesign", "RS0030", Justification = "Like the runtime's timers, it is used under any lock.")]
    private readonly Lock _lock = new();

    // The scheduled timers, ordered by due time. When a timer is rescheduled or removed, its old item stays in this
    // queue. Such an item is recognized and skipped later, because its sequence number no longer matches the timer's.
    private readonly PriorityQueue<ManualTimer, (TimeSpan Due, long Sequence)> _timers = new();
    private readonly List<(int Count, TaskCompletionSource Reached)> _waiters = [];
    private readonly DateTimeOffset _start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private long _ticks;
    private long _sequence;
    private int _pending;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>The number of timers that are scheduled and have not fired yet.</summary>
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

    /// <summary>The virtual time that has passed since this clock was created.</summary>
    public TimeSpan Elapsed
    {
        get => new(Volatile.Read(ref _ticks));
        private set => Volatile.Write(ref _ticks, value.Ticks);
    }

    /// <summary>The virtual time until the next timer is due, or null if no timer is scheduled.</summary>
    public TimeSpan? TimeUntilNextTimer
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

    /// <summary>
    /// Returns a task that completes once at least <paramref name="count"/> timers are scheduled. Tests use it to
    /// detect that the code under test has started waiting.
    /// </summary>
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

    /// <summary>
    /// Advances the clock by <paramref name="duration"/>, and fires each timer that becomes due at its own due time.
    /// </summary>
    public void Advance(TimeSpan duration)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(duration, TimeSpan.Zero);
        TimeSpan target = Elapsed + duration;
        while (DequeueDueTimer(target) is { } timer)
        {
            timer.Fire();
        }

        lock (_lock)
        {
            Elapsed = target;
        }
    }

    /// <summary>Advances the clock to the due time of the next timer, and fires that timer.</summary>
    /// <returns>False if no timer is scheduled.</returns>
    public bool AdvanceToNext()
    {
        ManualTimer? timer = DequeueDueTimer(TimeSpan.MaxValue);
        timer?.Fire();
        return timer is not null;
    }

    internal void Schedule(ManualTimer timer, TimeSpan dueTime, TimeSpan period)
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
        _pending -= timer.IsScheduled ? 1 : 0;
        timer.Sequence = ManualTimer.NotScheduled;
    }

    private ManualTimer? DequeueDueTimer(TimeSpan target)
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
            _timers.Dequeue(); // Discard a stale item: its timer was rescheduled or removed.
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
