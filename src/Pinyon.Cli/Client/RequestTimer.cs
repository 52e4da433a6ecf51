namespace Pinyon.Cli.Client;

/// <summary>Cancels a request when its timeout elapses or the user interrupts the command.</summary>
internal sealed class RequestTimer : IDisposable
{
    private readonly TimeSpan _restartTimeout;
    private readonly CancellationToken _interruption;
    private readonly CancellationTokenSource _source;
    private readonly CancellationTokenRegistration _registration;

    /// <summary>Starts the timer.</summary>
    /// <param name="timeout">The time until the request is cancelled.</param>
    /// <param name="restartTimeout">The time until the request is cancelled after <see cref="Restart"/>.</param>
    /// <param name="time">The clock.</param>
    /// <param name="interruption">Cancels the request at once.</param>
    public RequestTimer(TimeSpan timeout, TimeSpan restartTimeout, TimeProvider time, CancellationToken interruption)
    {
        _restartTimeout = restartTimeout;
        _interruption = interruption;
        _source = new CancellationTokenSource(timeout, time);
        _registration = interruption.Register(_source.Cancel);
        Token = _source.Token;
    }

    public CancellationToken Token { get; }

    /// <summary>Creates a timer that only the user can trigger.</summary>
    public static RequestTimer CreateUnlimited(TimeProvider time, CancellationToken interruption) =>
        new(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan, time, interruption);

    public void Restart() => _source.CancelAfter(_restartTimeout);

    /// <summary>Stops the timer until the next <see cref="Restart"/>.</summary>
    public void Pause() => _source.CancelAfter(Timeout.InfiniteTimeSpan);

    /// <summary>Throws <see cref="OperationCanceledException"/> if the user has interrupted the command.</summary>
    public void ThrowIfInterrupted() => _interruption.ThrowIfCancellationRequested();

    public void Dispose()
    {
        _registration.Dispose();
        _source.Dispose();
    }
}
