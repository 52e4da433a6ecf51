namespace Pinyon.Resp.Keyspaces;

/// <summary>Converts between the times in commands and Unix times in milliseconds.</summary>
internal static class ExpirationTimes
{
    private const long MillisecondsPerSecond = TimeSpan.MillisecondsPerSecond;

    /// <summary>Converts a time argument to a Unix time in milliseconds. Returns false on overflow.</summary>
    public static bool TryToUnixTime(this ExpirationOption unit, long amount, long now, out long unixTime)
    {
        Int128 time = unit.IsInSeconds() ? (Int128)amount * MillisecondsPerSecond : amount;
        bool isInRange = time >= long.MinValue;
        if (unit.IsRelative()) time += now;
        unixTime = (long)time;
        return isInRange && time <= long.MaxValue;
    }

    /// <summary>Converts a Unix time in milliseconds to the time in a reply. Seconds are rounded.</summary>
    public static long FromUnixTime(this ExpirationOption unit, long unixTime, long now)
    {
        long time = unit.IsRelative() ? Math.Max(0, unixTime - now) : unixTime;
        return unit.IsInSeconds() ? (long)(((ulong)time + (MillisecondsPerSecond / 2)) / MillisecondsPerSecond) : time;
    }

    public static bool IsRelative(this ExpirationOption unit) =>
        unit is ExpirationOption.Seconds or ExpirationOption.Milliseconds;

    public static bool IsInSeconds(this ExpirationOption unit) =>
        unit is ExpirationOption.Seconds or ExpirationOption.UnixSeconds;
}

/// <summary>The way in which a command specifies a key's expiration.</summary>
internal enum ExpirationOption : byte
{
    None,

    /// <summary><c>KEEPTTL</c>: the entry's expiration stays.</summary>
    Keep,

    /// <summary><c>PERSIST</c>: the entry's time to live is removed.</summary>
    Persist,

    /// <summary><c>EX</c>: a number of seconds from now.</summary>
    Seconds,

    /// <summary><c>PX</c>: a number of milliseconds from now.</summary>
    Milliseconds,

    /// <summary><c>EXAT</c>: a Unix time in seconds.</summary>
    UnixSeconds,

    /// <summary><c>PXAT</c>: a Unix time in milliseconds.</summary>
    UnixMilliseconds,
}
