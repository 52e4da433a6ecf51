namespace Pinyon.Entries;

/// <summary>
/// Computes the expiration times of entries from a group's defaults and jitter. All times are in milliseconds, and 0
/// means no limit.
/// </summary>
internal sealed class ExpirationPolicy(GroupOptions options, ulong seed)
{
    /// <summary>
    /// The maximum lifetime of a near-cache entry, in milliseconds. After this time, the member must read the key from
    /// the owner again. That read keeps the owner's entry from looking unused, and the owner can forget members that do
    /// not read it again.
    /// </summary>
    public const long MaxNearCacheLifetime = 10_000;

    /// <summary>The longest time for which an owner tracks an object in an L1 cache, in milliseconds.</summary>
    public const long MaxL1Lifetime = 3_600_000;

    /// <summary>The time for which a tombstone records that an entry was removed, in milliseconds.</summary>
    public const long TombstoneLifetime = 600_000;

    /// <summary>
    /// The time for which an entry with a validator is retained after it may no longer be served, in milliseconds.
    /// </summary>
    public const long RevalidationPeriod = 600_000;

    private readonly Jitter _jitter = new(options.JitterRatio, seed);
    private readonly long _refreshAfter = TimeMath.ToMilliseconds(options.RefreshAfter);
    private readonly long _notFoundTimeToLive = TimeMath.ToMilliseconds(options.NotFoundTimeToLive);
    private readonly long _loadedTimeToLive = TimeMath.ToMilliseconds(options.LoadedTimeToLive);
    private long _timeToLive = TimeMath.ToMilliseconds(options.WrittenTimeToLive);
    private long _timeToIdle = TimeMath.ToMilliseconds(options.TimeToIdle);

    public long StaleIfError { get; } = TimeMath.ToMilliseconds(options.StaleIfError);

    /// <summary>Adopts a new default time to live and time to idle, for the entries that are written next.</summary>
    public void SetDefaults(GroupOptions changed)
    {
        Volatile.Write(ref _timeToLive, TimeMath.ToMilliseconds(changed.WrittenTimeToLive));
        Volatile.Write(ref _timeToIdle, TimeMath.ToMilliseconds(changed.TimeToIdle));
    }

    public long GetTimeToLive(long requested) => requested != 0 ? requested : _jitter.Shorten(_timeToLive);

    public long GetLoadedTimeToLive(long requested) => requested != 0 ? requested : _jitter.Shorten(_loadedTimeToLive);

    public long GetTimeToIdle(long requested) => requested != 0 ? requested : _timeToIdle;

    public long GetRefreshAfter() => _jitter.Shorten(_refreshAfter);

    public long GetNotFoundTimeToLive(long requested) =>
        requested != 0 ? requested : _jitter.Shorten(_notFoundTimeToLive);
}
