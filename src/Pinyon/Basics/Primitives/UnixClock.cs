namespace Pinyon.Primitives;

/// <summary>
/// Relates the monotonic clock by which entries expire to Unix time, for clients that specify expiration as a date.
/// </summary>
/// <remarks>
/// The offset between the two clocks stays the same until the wall clock is set, so a date that is converted and
/// converted back is unchanged. Subtracting two fresh readings instead would be off by a millisecond half of the time.
/// The two clocks start their milliseconds at different moments, so the offset is rounded up. An entry can therefore
/// expire up to a millisecond before its date, but not after it.
/// </remarks>
internal sealed class UnixClock
{
    /// <summary>The interval between comparisons with the wall clock, in milliseconds.</summary>
    private const long CheckInterval = 1_000;

    /// <summary>The difference from the wall clock, in milliseconds, up to which the offset is kept.</summary>
    private const long Tolerance = 10;

    private readonly MonotonicTime _entryTime;
    private readonly TimeProvider _wallClock;
    private long _offset;
    private long _nextCheck;

    public UnixClock(MonotonicTime entryTime, TimeProvider wallClock)
    {
        _entryTime = entryTime;
        _wallClock = wallClock;
        _offset = MeasureOffset();
    }

    /// <summary>The current time on the clock by which entries expire, in milliseconds.</summary>
    public long EntryTime => _entryTime.Now;

    /// <summary>Returns the milliseconds to add to a time on the entry clock to get the Unix time.</summary>
    /// <param name="now">A recent reading of <see cref="EntryTime"/>.</param>
    public long GetOffset(long now)
    {
        if (now >= Volatile.Read(ref _nextCheck)) FollowWallClock();
        return Volatile.Read(ref _offset);
    }

    // Reads the entry clock first, so that the time between the two readings can only raise the offset.
    private long MeasureOffset()
    {
        TimeSpan entryTime = _entryTime.PreciseNow;
        TimeSpan unixTime = _wallClock.GetUtcNow() - DateTimeOffset.UnixEpoch;
        return (long)Math.Ceiling((decimal)(unixTime - entryTime).Ticks / TimeSpan.TicksPerMillisecond);
    }

    private void FollowWallClock()
    {
        long now = _entryTime.Now;
        long offset = MeasureOffset();
        // If the thread was interrupted between the two readings, their difference is wrong. The next call tries again.
        if (_entryTime.Now != now) return;

        bool isFirstCheck = Interlocked.Exchange(ref _nextCheck, now + CheckInterval) == 0;
        if (isFirstCheck || Math.Abs(offset - Volatile.Read(ref _offset)) > Tolerance)
        {
            Volatile.Write(ref _offset, offset);
        }
    }
}
