namespace Pinyon.Store.Expiration;

/// <summary>Computes an entry's expiration time from its time to live and time to idle.</summary>
internal static class Expiry
{
    /// <summary>The expiration time of an entry that never expires. It is later than any clock reading.</summary>
    public const long Never = long.MaxValue;

    /// <summary>
    /// Returns an entry's expiration time in milliseconds: the end of its time to live or of its time to idle,
    /// whichever is earlier.
    /// </summary>
    /// <param name="expiresAt">
    /// The time at which the time to live ends, in milliseconds, or 0 for no time to live.
    /// </param>
    /// <param name="timeToIdle">
    /// The time to idle in milliseconds, or 0 for none. If adding it to <paramref name="now"/> would overflow, it is
    /// treated as none.
    /// </param>
    /// <param name="now">The time of the entry's last access, in milliseconds.</param>
    public static long Compute(long expiresAt, long timeToIdle, long now)
    {
        long absolute = expiresAt == 0 ? Never : expiresAt;
        long sliding = timeToIdle == 0 || timeToIdle > Never - now ? Never : now + timeToIdle;
        return Math.Min(absolute, sliding);
    }
}
