using System.Net.Sockets;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>Detects an unresponsive member whose TCP connection is still open, by sending keep-alive pings.</summary>
/// <remarks>
/// If requests are pending and nothing has been received for half of
/// <see cref="PeerConnectionOptions.KeepAliveTimeout"/>, a ping is sent. If nothing is then received within the full
/// timeout, the connection is closed. The member counts as unresponsive only if it has not answered on a new connection
/// either, which is tried after half of that time. The timer is stopped while the connection is idle.
/// </remarks>
internal sealed class KeepAliveMonitor(OutboundConnection connection, PeerConnectionOptions options)
{
    private const int AwaitingNothing = 0;
    private const int AwaitingHello = 1;
    private const int AwaitingPong = 2;

    private readonly TimeProvider _time = options.Time;
    private readonly TimeSpan _responseTimeout = options.KeepAliveTimeout;
    private readonly TimeSpan _pingDelay = options.KeepAliveTimeout / 2;
    private ConnectionTimer? _timer;
    private long _lastReceived;
    private long _awaitingSince;
    private long _checkDueAt;
    private int _state;
    private bool _isIdle;
    private int _unansweredChecks;
    private volatile bool _isStopped;

    /// <inheritdoc cref="IPeer.TimeUntilUnresponsive"/>
    public TimeSpan? TimeUntilUnresponsive
    {
        get
        {
            if (_timer is null || _isStopped) return null;
            if (Volatile.Read(ref _state) != AwaitingNothing)
            {
                TimeSpan waited = _time.GetElapsedTime(Volatile.Read(ref _awaitingSince));
                return waited < _responseTimeout ? _responseTimeout - waited : TimeSpan.Zero;
            }

            // After a longer silence than the ping delay, the timer can send the ping at any moment.
            TimeSpan idleTime = IdleTime;
            return idleTime < _pingDelay ? _pingDelay - idleTime + _responseTimeout : _responseTimeout;
        }
    }

    private TimeSpan IdleTime => _time.GetElapsedTime(Volatile.Read(ref _lastReceived));

    /// <summary>Starts the keep-alive timer. Does nothing if the keep-alive timeout is infinite.</summary>
    public void Start()
    {
        if (_responseTimeout == Timeout.InfiniteTimeSpan) return;
        _timer = new ConnectionTimer(_time, TryStopTimer, Check);
        OnDataReceived();
        CheckAfter(_pingDelay);
    }

    /// <summary>Records that data has been received from the member, which resets the keep-alive timeout.</summary>
    public void OnDataReceived()
    {
        Volatile.Write(ref _lastReceived, _time.GetTimestamp());
        Volatile.Write(ref _state, AwaitingNothing);
    }

    /// <summary>Restarts the timer of an idle connection. Call this after adding a pending request.</summary>
    public void OnRequestAdded()
    {
        if (Volatile.Read(ref _isIdle) && Interlocked.Exchange(ref _isIdle, false)) CheckWhenPingIsDue(IdleTime);
    }

    public void Stop()
    {
        _isStopped = true;
        _timer?.Stop();
    }

    private void CheckAfter(TimeSpan delay)
    {
        _checkDueAt = _time.GetTimestamp() + (long)(delay.TotalSeconds * _time.TimestampFrequency);
        if (!_isStopped) _timer!.Set(_checkDueAt);
    }

    // A ping is due at each multiple of the ping delay since the last received data. A millisecond is added, because
    // the timer may round the delay down and fire too early.
    private void CheckWhenPingIsDue(TimeSpan idleTime)
    {
        var sinceLastDue = TimeSpan.FromTicks(idleTime.Ticks % _pingDelay.Ticks);
        CheckAfter(_pingDelay - sinceLastDue + TimeSpan.FromMilliseconds(1));
    }

    // A ping stays unanswered until the next check, even if its requests time out meanwhile.
    private bool TryStopTimer()
    {
        if (Volatile.Read(ref _state) != AwaitingNothing || connection.HasPendingRequests) return _isStopped;
        BecomeIdle();
        return true;
    }

    private void BecomeIdle()
    {
        Volatile.Write(ref _state, AwaitingNothing);
        connection.EndTest();
        Interlocked.Exchange(ref _isIdle, true);

        // A request that was added just before the flag was set has not restarted the timer.
        if (connection.HasPendingRequests) OnRequestAdded();
    }

    private void Check()
    {
        // Detect a pause of this process, which makes the timer fire much too late. After a pause the connection is not
        // closed, because the member's response may have arrived without having been read yet.
        bool wasPaused = _time.GetElapsedTime(_checkDueAt) > _responseTimeout / 2;
        int state = Volatile.Read(ref _state);
        TimeSpan idleTime = IdleTime;
        if (state == AwaitingNothing && idleTime < _pingDelay)
        {
            CheckWhenPingIsDue(idleTime);
            return;
        }

        if (!connection.HasPendingRequests)
        {
            BecomeIdle();
            return;
        }

        int next = connection.Version == 0 ? AwaitingHello : AwaitingPong;
        bool isUnanswered = next == state && !wasPaused;
        _unansweredChecks = isUnanswered ? _unansweredChecks + 1 : 0;
        TimeSpan waited = _unansweredChecks * _pingDelay;
        TimeSpan timeout = _responseTimeout + connection.GracePeriod;

        // A member that has just resumed can answer on the new connection a moment before it answers on this one.
        bool mayHaveResumed = connection.TimeSinceNewConnection < _pingDelay / 2;
        if (waited >= timeout && !mayHaveResumed)
        {
            string expected = next == AwaitingHello ? "the hello" : "a ping";
            string reason = $"it did not answer {expected} within {waited.TotalSeconds:0.###} s";
            Exception cause = connection.AnswersOnNewConnection
                ? new SocketException((int)SocketError.TimedOut)
                : new TimeoutException(reason);
            connection.Close(PeerFailure.Unreachable, reason, cause);
            return;
        }

        // Wait for the answer in steps. After a prompt answer, the next ping is due before the timeout ends.
        if (waited >= timeout / 2) connection.TestNewConnection();
        if (!isUnanswered)
        {
            Volatile.Write(ref _awaitingSince, _time.GetTimestamp());
            Volatile.Write(ref _state, next);
            if (next == AwaitingPong) connection.Writer.Add(0, FrameType.Ping);
        }

        CheckAfter(_pingDelay);
    }
}
