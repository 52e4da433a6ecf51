using System.Threading.Tasks.Sources;

namespace Pinyon.Scheduling;

/// <summary>
/// Wakes a connection's loop when it may have work. This is an auto-reset event for one asynchronous waiter, and does
/// not allocate.
/// </summary>
internal sealed class ConnectionSignal : IValueTaskSource
{
    private ManualResetValueTaskSourceCore<bool> _source;
    private State _state;

    private enum State
    {
        Running,
        Signaled,
        Waiting,
    }

    /// <summary>
    /// Called by the transport when the client has stopped sending, even if the connection is busy and does not read.
    /// </summary>
    public Action? OnInputEnded { get; init; }

    /// <summary>Waits until the signal is set. Completes at once if it was set since the last wait.</summary>
    public ValueTask WaitAsync()
    {
        Invariant.Assert(_state is not State.Waiting, "One loop runs a connection.");
        _source.Reset();
        if (Interlocked.CompareExchange(ref _state, State.Waiting, State.Running) is State.Running)
        {
            return new ValueTask(this, _source.Version);
        }

        Interlocked.Exchange(ref _state, State.Running);
        return ValueTask.CompletedTask;
    }

    /// <summary>Sets the signal. The waiter resumes elsewhere, so the caller may hold locks.</summary>
    public void Set() => Set(runsInline: false);

    /// <summary>Sets the signal and runs the waiter on this thread until it waits again.</summary>
    public void SetAndRun() => Set(runsInline: true);

    void IValueTaskSource.GetResult(short token)
    {
        _source.GetResult(token);
        Interlocked.Exchange(ref _state, State.Running);
    }

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        // The I/O thread resumes the waiter itself, which is cheaper than posting to it.
        if (SynchronizationContext.Current is IoThread) flags &= ~ValueTaskSourceOnCompletedFlags.UseSchedulingContext;
        _source.OnCompleted(continuation, state, token, flags);
    }

    private void Set(bool runsInline)
    {
        if (Interlocked.Exchange(ref _state, State.Signaled) is not State.Waiting) return;
        _source.RunContinuationsAsynchronously = !runsInline;
        _source.SetResult(true);
    }
}
