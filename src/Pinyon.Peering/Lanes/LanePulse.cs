using Pinyon.Peers;

namespace Pinyon.Peering.Lanes;

/// <summary>Detects an unresponsive member whose TCP connection is still open, by sending keep-alive pings.</summary>
/// <remarks>
/// If requests are pending and nothing has been received for half of <see cref="LaneOptions.KeepAlive"/>, a ping is
/// sent. If nothing is then received within the full timeout, the connection is closed.
/// </remarks>
internal sealed class LanePulse(LaneClient lane, LaneOptions options)
{
    private const int Nothing = 0;
    private const int Hello = 1;
    private const int Pong = 2;

    private readonly TimeProvider _time = options.Time;
    private readonly TimeSpan _answerTime = options.KeepAlive;
    private readonly TimeSpan _silence = options.KeepAlive / 2;
    private ITimer? _timer;
    private long _heard;
    private long _set;
    private TimeSpan _wait;
    private int _awaited;
    private volatile bool _isOver;

    /// <summary>Starts the keep-alive timer. Does nothing if the keep-alive timeout is infinite.</summary>
    public void Begin()
    {
        if (_answerTime == Timeout.InfiniteTimeSpan) return;
        _timer = _time.CreateTimer(
            static pulse => ((LanePulse)pulse!).Check(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Heard();
        CheckAfter(_silence);
        if (_isOver) _timer.Dispose();
    }

    /// <summary>Records that data has been received from the member, which resets the keep-alive timeout.</summary>
    public void Heard()
    {
        Volatile.Write(ref _heard, _time.GetTimestamp());
        Volatile.Write(ref _awaited, Nothing);
    }

    public void End()
    {
        _isOver = true;
        _timer?.Dispose();
    }

    private void CheckAfter(TimeSpan wait)
    {
        _set = _time.GetTimestamp();
        _wait = wait;
        _timer!.Change(wait, Timeout.InfiniteTimeSpan);
    }

    private void Check()
    {
        // A timer that fires much too late means that this process was paused. The response may then have arrived
        // without being read yet, so the member is not blamed.
        bool stoodStill = _time.GetElapsedTime(_set) - _wait > _answerTime / 2;
        int awaited = Volatile.Read(ref _awaited);
        TimeSpan silence = _time.GetElapsedTime(Volatile.Read(ref _heard));
        if (awaited == Nothing && silence < _silence)
        {
            // Add a millisecond, because timers may round down.
            CheckAfter(_silence - silence + TimeSpan.FromMilliseconds(1));
            return;
        }

        int next = Nothing;
        if (lane.IsAwaited)
        {
            next = lane.Version == 0 ? Hello : Pong;
        }

        if (next != Nothing && next == awaited && !stoodStill)
        {
            string words = next == Hello ? "the hello" : "a ping";
            string reason = $"it did not answer {words} within {_answerTime.TotalSeconds:0.###} s";
            lane.End(PeerFailure.Unreachable, reason, new TimeoutException(reason));
            return;
        }

        Volatile.Write(ref _awaited, next);
        if (next == Pong) lane.Output.Add(0, LaneKind.Ping);
        CheckAfter(next == Nothing ? _silence : _answerTime);
    }
}
