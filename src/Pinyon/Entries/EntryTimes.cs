namespace Pinyon.Entries;

/// <summary>
/// Computes the expiration times of entries from a group's defaults and jitter. All times are in milliseconds, and 0
/// means no limit.
/// </summary>
internal sealed class EntryTimes(GroupOptions options, ulong seed)
{
    /// <summary>
    /// The maximum lifetime of a near-cache entry, in milliseconds. The periodic re-read shows the owner that the key
    /// is still in use, for eviction and time to idle, and lets the owner drop its record of old lease holders.
    /// </summary>
    public const long CopyLife = 10_000;

    /// <summary>The time for which a tombstone records that an entry was removed, in milliseconds.</summary>
    public const long TombstoneLife = 600_000;

    private readonly Jitter _jitter = new(options.JitterRatio, seed);
    private readonly long _timeToLive = InMilliseconds(options.TimeToLive);
    private readonly long _timeToIdle = InMilliseconds(options.TimeToIdle);
    private readonly long _refreshAfter = InMilliseconds(options.RefreshAfter);
    private readonly long _notFound = InMilliseconds(options.NotFoundTimeToLive);

    public long Grace { get; } = InMilliseconds(options.StaleIfError);

    /// <summary>
    /// Converts a duration to milliseconds, or null to 0. Rounds up, so that a positive duration never becomes 0, which
    /// means no limit.
    /// </summary>
    public static long InMilliseconds(TimeSpan? time) => (long)Math.Ceiling(time?.TotalMilliseconds ?? 0);

    public static long SaturatingAdd(long left, long right) =>
        left > long.MaxValue - right ? long.MaxValue : left + right;

    /// <summary>Converts a remaining time to an absolute time. Zero means "never" and is returned unchanged.</summary>
    public static long At(long remaining, long now) => remaining == 0 ? 0 : SaturatingAdd(now, remaining);

    /// <summary>
    /// Returns the milliseconds until <paramref name="moment"/>, at least 1. A moment of 0 means "never" and returns 0.
    /// </summary>
    public static long Remaining(long moment, long now) => moment == 0 ? 0 : Math.Max(1, moment - now);

    public long TimeToLive(long own) => own != 0 ? own : _jitter.Shorten(_timeToLive);

    public long TimeToIdle(long own) => own != 0 ? own : _timeToIdle;

    public long RefreshAfter() => _jitter.Shorten(_refreshAfter);

    public long NotFound(long own) => own != 0 ? own : _jitter.Shorten(_notFound);
}
