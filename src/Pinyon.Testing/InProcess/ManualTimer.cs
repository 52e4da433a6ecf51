namespace Pinyon.Testing.InProcess;

/// <summary>
/// A timer that runs on the virtual clock of a <see cref="ManualTimeProvider"/>. The provider's lock guards the timer's
/// state, and the callback runs outside that lock.
/// </summary>
internal sealed class ManualTimer(ManualTimeProvider owner, TimerCallback callback, object? state) : ITimer
{
    /// <summary>The value of <see cref="Sequence"/> while the timer is not scheduled.</summary>
    internal const long NotScheduled = 0;

    internal TimeSpan Period { get; set; }

    /// <summary>
    /// An increasing number that is assigned each time the timer is scheduled. It orders timers with equal due times,
    /// and identifies stale items in the provider's queue.
    /// </summary>
    internal long Sequence { get; set; }

    internal bool IsScheduled => Sequence != NotScheduled;

    public bool Change(TimeSpan dueTime, TimeSpan period)
    {
        owner.Schedule(this, dueTime, period);
        return true;
    }

    public void Dispose() => owner.Remove(this);

    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }

    internal void Fire() => callback(state);
}
