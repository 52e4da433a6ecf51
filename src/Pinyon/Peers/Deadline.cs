namespace Pinyon.Peers;

/// <summary>The point in time by which a request must be answered, measured on the monotonic clock.</summary>
internal readonly struct Deadline
{
    private static readonly TimeSpan WayBack = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly TimeSpan _length;

    private Deadline(TimeProvider time, TimeSpan length)
    {
        _time = time;
        _start = time.GetTimestamp();
        _length = length;
    }

    /// <summary>The time left until the deadline, or zero if the deadline has passed.</summary>
    public TimeSpan Remaining
    {
        get
        {
            TimeSpan left = _length - _time.GetElapsedTime(_start);
            return left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }
    }

    /// <summary>
    /// How long the key's owner may wait on behalf of the request: <see cref="Remaining"/> minus 10 percent (at most
    /// 100 ms). The reserve gives a "timed out" reply time to reach the caller before the deadline.
    /// </summary>
    public TimeSpan Patience
    {
        get
        {
            TimeSpan left = Remaining;
            TimeSpan tenth = left / 10;
            return left - (tenth < WayBack ? tenth : WayBack);
        }
    }

    public static Deadline After(TimeSpan length, TimeProvider time) => new(time, length);
}
