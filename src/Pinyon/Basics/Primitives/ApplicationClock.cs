namespace Pinyon.Primitives;

/// <summary>
/// Derives monotonic timestamps from the date of an application's own <see cref="TimeProvider"/>, such as a test clock.
/// Entries expire by these timestamps.
/// </summary>
/// <remarks>
/// Only <see cref="TimeProvider.GetUtcNow"/> is read, because many test clocks override nothing else. The timestamp
/// advances by every forward movement of the date, and never goes back. If the date jumps together with the system's
/// wall clock, the application's clock is derived from the system's, and only the time that really passed is counted.
/// </remarks>
internal sealed class ApplicationClock : TimeProvider
{
    /// <summary>The difference, in milliseconds, up to which two clocks count as having moved equally.</summary>
    private const long Tolerance = 250;

    private readonly TimeProvider _application;
    private readonly TimeProvider _system;
    private readonly MonotonicTime _uptime;
    private readonly OrderedLock _lock = new();
    private long _date;
    private long _systemDate;
    private long _lastUptime;
    private long _timestamp;

    /// <summary>Creates a clock whose timestamps start at zero.</summary>
    /// <param name="application">The application's clock.</param>
    /// <param name="system">The system's clock.</param>
    public ApplicationClock(TimeProvider application, TimeProvider system)
    {
        _application = application;
        _system = system;
        _uptime = new MonotonicTime(system);
        _date = ReadDate(application);
        _systemDate = ReadDate(system);
        _lastUptime = _uptime.Now;
    }

    public override long TimestampFrequency => 1000;

    /// <summary>
    /// Returns the clock for a node's timers, timeouts, leases and versions. That is the system's clock, unless
    /// <paramref name="application"/> is a simulation's.
    /// </summary>
    public static TimeProvider GetNodeClock(TimeProvider application) =>
        application is IVirtualTime ? application : System;

    /// <summary>Returns the timestamp. Takes a lock only if the date has changed by a millisecond or more.</summary>
    public override long GetTimestamp()
    {
        if (ReadDate(_application) != Volatile.Read(ref _date)) Advance();
        return Volatile.Read(ref _timestamp);
    }

    private static long ReadDate(TimeProvider clock) => clock.GetUtcNow().ToUnixTimeMilliseconds();

    private void Advance()
    {
        using (_lock.Enter())
        {
            // Read the date again under the lock. An older reading would look like a backward movement.
            long date = ReadDate(_application);
            long systemDate = ReadDate(_system);
            long uptime = _uptime.Now;
            long movement = date - _date;
            long systemMovement = systemDate - _systemDate;
            long elapsed = uptime - _lastUptime;
            bool systemHasJumped = Math.Abs(systemMovement - elapsed) > Tolerance;
            bool followsSystem = Math.Abs(movement - systemMovement) <= Tolerance;

            // Publish the timestamp before the date, because a reader that sees the new date does not take the lock.
            long step = systemHasJumped && followsSystem ? elapsed : Math.Max(0, movement);
            Volatile.Write(ref _timestamp, _timestamp + step);
            Volatile.Write(ref _date, date);
            _systemDate = systemDate;
            _lastUptime = uptime;
        }
    }
}
