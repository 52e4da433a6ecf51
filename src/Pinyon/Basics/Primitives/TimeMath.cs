namespace Pinyon.Primitives;

/// <summary>Arithmetic on times and durations in milliseconds, where 0 means "never".</summary>
internal static class TimeMath
{
    /// <summary>
    /// Converts a duration to milliseconds, or null to 0. Rounds up, so that a positive duration never becomes 0, which
    /// means no limit.
    /// </summary>
    public static long ToMilliseconds(TimeSpan? time) => (long)Math.Ceiling(time?.TotalMilliseconds ?? 0);

    public static long SaturatingAdd(long left, long right) =>
        left > long.MaxValue - right ? long.MaxValue : left + right;

    /// <summary>Converts a remaining time to an absolute time. Zero means "never" and is returned unchanged.</summary>
    public static long ToAbsolute(long remaining, long now) => remaining == 0 ? 0 : SaturatingAdd(now, remaining);

    /// <summary>
    /// Returns the milliseconds until <paramref name="absoluteTime"/>, at least 1. Returns 0 if
    /// <paramref name="absoluteTime"/> is 0, which means "never".
    /// </summary>
    public static long ToRemaining(long absoluteTime, long now) =>
        absoluteTime == 0 ? 0 : Math.Max(1, absoluteTime - now);
}
