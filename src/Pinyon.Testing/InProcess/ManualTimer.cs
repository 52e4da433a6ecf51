namespace Pinyon.Testing.InProcess;

/// <summary>A timer of <see cref="ManualTimeProvider"/>, whose lock guards all but the callback.</summary>
internal sealed class ManualTimer(ManualTimeProvider owner, TimerCallback callback, object? state) : ITimer
{
    /// <summary>The <see cref="Sequence"/> of a timer that will not fire.</summary>
    internal const long NotSet = 0;

    internal TimeSpan Period { get; set; }

    /// <summary>Another number for each setting, in their order.</summary>
    internal long Sequence { get; set; }

    internal bool IsSet => Sequence != NotSet;

    public bool Change(TimeSpan dueTime, TimeSpan period)
    {
        owner.Set(this, dueTime, period);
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
