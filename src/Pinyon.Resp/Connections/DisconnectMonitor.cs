using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Resp.Connections;

/// <summary>Cancels the long reads of a client that has disconnected. Thread-safe.</summary>
/// <remarks>
/// The end of the input does not prove that the client has gone, because programs such as netcat close only their
/// sending direction and then wait for the replies. Commands therefore get a grace period.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Cancelling the source releases its timer.")]
internal sealed class DisconnectMonitor(TimeProvider time)
{
    /// <summary>How long commands may keep running after the client's input has ended.</summary>
    public static readonly TimeSpan GracePeriod = TimeSpan.FromMilliseconds(500);

    private volatile CancellationTokenSource _source = new(Timeout.InfiniteTimeSpan, time);
    private volatile bool _hasInputEnded;

    public CancellationToken Token => _source.Token;

    /// <summary>Starts the grace period, because the transport has seen the end of the input.</summary>
    public void OnInputEnded()
    {
        if (_hasInputEnded) return;
        _hasInputEnded = true;
        _source.CancelAfter(GracePeriod);
    }

    /// <summary>Starts the grace period again, because commands have completed.</summary>
    public void OnProgress()
    {
        if (!_hasInputEnded) return;
        if (_source.IsCancellationRequested) _source = new CancellationTokenSource(GracePeriod, time);
        else _source.CancelAfter(GracePeriod);
    }

    public void OnClosed() => _source.Cancel();
}
