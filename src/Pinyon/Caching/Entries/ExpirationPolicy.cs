using Pinyon.Values;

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

    private readonly Jitter _jitter = new(options.JitterRatio, seed);
    private volatile Defaults _defaults = new(options);

    public long StaleIfError => _defaults.StaleIfError;

    /// <inheritdoc cref="GroupOptions.OriginStamp"/>
    public ulong OriginStamp => options.OriginStamp;

    /// <summary>Whether the strings that callers set get <see cref="GetReloadPolicyOfSet"/>.</summary>
    public bool ReloadsSets => _defaults.ReloadsSets;

    /// <summary>
    /// Returns for how many milliseconds an entry with a validator is retained after it may no longer be served. The
    /// description of a file stays for a week, because its slices are lost with it.
    /// </summary>
    public static long GetRevalidationPeriod(EntryType type) =>
        type is EntryType.File ? 7 * TimeSpan.MillisecondsPerDay : 10 * TimeSpan.MillisecondsPerMinute;

    /// <summary>Adopts the times of changed options, for the entries that are written next.</summary>
    public void SetDefaults(GroupOptions changed) => _defaults = new(changed);

    public long GetTimeToLive(long requested) => requested != 0 ? requested : _jitter.Shorten(_defaults.TimeToLive);

    public long GetLoadedTimeToLive(long requested) =>
        requested != 0 ? requested : _jitter.Shorten(_defaults.LoadedTimeToLive);

    public long GetTimeToIdle(long requested) => requested != 0 ? requested : _defaults.TimeToIdle;

    public long GetRefreshAfter() => _jitter.Shorten(_defaults.RefreshAfter);

    public long GetNotFoundTimeToLive(long requested) =>
        requested != 0 ? requested : _jitter.Shorten(_defaults.NotFoundTimeToLive);

    /// <summary>Returns the policy with which a string that a caller sets is reloaded like a loaded value.</summary>
    public ReloadPolicy GetReloadPolicyOfSet() => new(GetRefreshAfter(), StaleIfError, IsExpired: false);

    private sealed class Defaults(GroupOptions group)
    {
        public long TimeToLive { get; } = TimeMath.ToMilliseconds(group.WrittenTimeToLive);

        public long LoadedTimeToLive { get; } = TimeMath.ToMilliseconds(group.LoadedTimeToLive);

        public long NotFoundTimeToLive { get; } = TimeMath.ToMilliseconds(group.NotFoundTimeToLive);

        public long TimeToIdle { get; } = TimeMath.ToMilliseconds(group.TimeToIdle);

        public long RefreshAfter { get; } = TimeMath.ToMilliseconds(group.RefreshAfter);

        public long StaleIfError { get; } = TimeMath.ToMilliseconds(group.StaleIfError);

        public bool ReloadsSets { get; } =
            group.HasLoader && (group.RefreshAfter is not null || group.StaleIfError > TimeSpan.Zero);
    }
}
