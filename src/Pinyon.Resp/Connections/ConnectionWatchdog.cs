namespace Pinyon.Resp.Connections;

/// <summary>
/// Applies the timeouts of one connection. The server calls <see cref="Check"/> once per <see cref="Interval"/>, so
/// that connections need no timers of their own. An idle connection never times out.
/// </summary>
internal sealed class ConnectionWatchdog(RespConnection connection)
{
    /// <summary>The bytes that a client must transfer per <see cref="ContendedTimeout"/> to keep its memory.</summary>
    public const int MinContendedBytes = 1 << 20;

    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>How long a client may stay connected without a valid token.</summary>
    public static readonly TimeSpan AuthenticationTimeout = TimeSpan.FromSeconds(60);

    /// <summary>How long a half-received command or an unsent reply may make no progress at all.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long a slow client may hold memory of the budget while others are refused theirs.</summary>
    public static readonly TimeSpan ContendedTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long input is discarded after the last reply, so that the client can read that reply.</summary>
    public static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(2);

    private TimeSpan _unauthenticatedTime;
    private TimeSpan _lingerTime;
    private TimeSpan _stalledTime;
    private TimeSpan _slowTime;
    private long _lastBytes;
    private long _lastDepartures;
    private long _bytesWhenLastFast;

    /// <summary>Closes the connection if it has exceeded a timeout, or if its token has been revoked.</summary>
    /// <param name="isMemoryContended">Whether the budget has refused a reservation since the last call.</param>
    public void Check(bool isMemoryContended)
    {
        RespSession session = connection.Session;
        long bytes = connection.BytesReceived + connection.BytesSent;
        long departures = connection.QueueDepartures;
        bool isStalled = connection.IsTransferring && bytes == _lastBytes && departures == _lastDepartures;
        bool isSlow = HoldsMemoryForClient() && bytes - _bytesWhenLastFast < MinContendedBytes;
        _lastBytes = bytes;
        _lastDepartures = departures;
        if (!isSlow) _bytesWhenLastFast = bytes;

        if (HasLasted(connection.IsLingering, ref _lingerTime, LingerTimeout))
        {
            connection.Close();
        }
        else if (!session.TryRenewGrant())
        {
            connection.CloseForLimit("NOAUTH", "its token was revoked");
        }
        else if (HasLasted(session.Grant is null, ref _unauthenticatedTime, AuthenticationTimeout))
        {
            connection.CloseForLimit("NOAUTH", "it did not authenticate in time");
        }
        else if (HasLasted(isStalled, ref _stalledTime, StallTimeout))
        {
            CloseStalled();
        }
        else if (HasLasted(isSlow, ref _slowTime, ContendedTimeout) && (isMemoryContended || session.Memory.HasWaiters))
        {
            connection.CloseForLimit("ERR", "it was too slow while other clients needed its buffer memory");
        }
        else if (connection.IsWaitingForMemory || connection.Pushes.IsCounted)
        {
            // Let the connection look at the budget again, which also keeps the budget marked as contended.
            connection.Wake();
        }
    }

    /// <summary>Updates how long a condition has been true, and returns whether that exceeds a timeout.</summary>
    private static bool HasLasted(bool condition, ref TimeSpan duration, TimeSpan timeout)
    {
        duration = condition ? duration + Interval : TimeSpan.Zero;
        return duration > timeout;
    }

    /// <summary>Returns whether the connection holds shared memory while it waits for its client.</summary>
    private bool HoldsMemoryForClient()
    {
        if (connection.IsWaitingForMemory) return false;
        if (connection.Session.ReservedQueueBytes > 0 && !connection.IsExecuting) return true;
        return connection.IsTransferring && (connection.HoldsBudget || connection.Memory.IsHeld);
    }

    private void CloseStalled()
    {
        if (connection.IsWaitingForMemory) connection.CloseForLimit("OOM", "no buffer memory was free for its command");
        else if (connection.Output.Length > 0) connection.CloseForLimit("ERR", "it stopped reading its replies");
        else connection.CloseForLimit("ERR", "it stopped sending in the middle of a command");
    }
}
