namespace Pinyon.Primitives;

/// <summary>The point in time by which a request must be answered, measured on the monotonic clock.</summary>
internal readonly struct Deadline
{
    private static readonly TimeSpan MaxReplyReserve = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly TimeSpan _timeout;

    private Deadline(TimeProvider time, TimeSpan timeout)
    {
        _time = time;
        _start = time.GetTimestamp();
        _timeout = timeout;
    }

    /// <summary>The time since the deadline was set.</summary>
    public TimeSpan Elapsed => _time.GetElapsedTime(_start);

    /// <summary>The time left until the deadline, or zero if the deadline has passed.</summary>
    public TimeSpan Remaining
    {
        get
        {
            TimeSpan remaining = _timeout - _time.GetElapsedTime(_start);
            return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
        }
    }

    /// <summary>
    /// How long the node that handles the request may wait, for example for a load. This is <see cref="Remaining"/>
    /// minus a margin of 10 percent (at most 100 ms). The margin lets a "timed out" reply reach the caller before the
    /// deadline.
    /// </summary>
    public TimeSpan WaitTimeout
    {
        get
        {
            TimeSpan remaining = Remaining;
            TimeSpan tenth = remaining / 10;
            return remaining - (tenth < MaxReplyReserve ? tenth : MaxReplyReserve);
        }
    }

    /// <summary>
    /// Returns the part of a timeout for which a transfer may wait for memory. If it could wait for the whole timeout,
    /// every transfer in an overloaded queue would start just before its deadline, and none would complete.
    /// </summary>
    public static TimeSpan GetQueueTimeout(TimeSpan timeout) => timeout - (timeout / 3);

    /// <summary>Returns the time between this deadline and another one on the same clock, in either order.</summary>
    public TimeSpan GetDistance(in Deadline other) =>
        (_time.GetElapsedTime(other._start, _start) + _timeout - other._timeout).Duration();

    /// <summary>Returns the time that would be left if the timeout were at least <paramref name="limit"/>.</summary>
    public TimeSpan GetRemainingOf(TimeSpan limit)
    {
        TimeSpan remaining = (limit > _timeout ? limit : _timeout) - Elapsed;
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }

    /// <summary>Returns a deadline with the same timeout that starts now.</summary>
    public Deadline Restart() => new(_time, _timeout);

    public static Deadline After(TimeSpan timeout, TimeProvider time) => new(time, timeout);
}
