using System.Security.Cryptography;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// The lifetime settings with which a <c>HybridCache</c> entry is stored: its time to live, its tags, and its fail-safe
/// and eager refresh periods.
/// </summary>
/// <param name="TimeToLive">
/// The time in milliseconds until the entry is removed, including any fail-safe period. 0 means that the value is not
/// cached.
/// </param>
/// <param name="Tags">The normalized tags by which the entry can be invalidated.</param>
/// <param name="ReloadInfo">The metadata that is stored with the value, or null if no reader needs it.</param>
internal readonly record struct EntryLifetime(long TimeToLive, string[] Tags, EntryReloadInfo? ReloadInfo)
{
    // The timeline of an entry:
    //
    //   stored                                    expires                  removed
    //   ├──── hit ────┼──── hit and reload ────────┼──── fail-safe only ────┤
    //                 └─── eager refresh period ───┴─── fail-safe period ───┘

    /// <summary>
    /// The maximum duration in milliseconds, 100 years. Durations are capped at this value so that adding them cannot
    /// overflow.
    /// </summary>
    public const long MaxMilliseconds = 36_500 * TimeSpan.MillisecondsPerDay;

    private const long DefaultExpiration = 5 * TimeSpan.MillisecondsPerMinute;
    private const long DefaultFailSafeThrottle = 30 * TimeSpan.MillisecondsPerSecond;

    /// <summary>The time in milliseconds until the entry expires, which excludes its fail-safe period.</summary>
    public long FreshPeriod => TimeToLive - (ReloadInfo?.FailSafePeriod ?? 0);

    /// <summary>Returns the lifetime of a new value.</summary>
    /// <param name="call">The call's options and tags.</param>
    /// <param name="context">The context of the factory that has returned the value, or null for a set.</param>
    /// <param name="now">The current time on the clock by which entries expire.</param>
    public static EntryLifetime Create(HybridCall call, PinyonEntryContext? context, long now)
    {
        PinyonEntryOptions options = call.Options;
        Dependency inherited = context?.CombineDependencies() ?? Dependency.None;
        string[] ownTags = call.Tags is null ? [] : KeyNormalizer.ToTags(call.Tags);
        string[] staleTags = context is { UsesStaleValue: true } ? context.StaleTags : [];
        string[] storedTags = TagList.Fit([.. ownTags, .. staleTags, .. inherited.Tags]);

        long defaultValue = Math.Max(DefaultExpiration, ToMilliseconds(options.LocalCacheExpiration, 0));
        long freshPeriod = ToMilliseconds(options.Expiration, defaultValue);
        if (freshPeriod == 0 || inherited.ExpiresAt <= now) return new EntryLifetime(0, storedTags, null);

        var jitter = (int)Math.Min(ToMilliseconds(options.JitterMaxDuration, 0), int.MaxValue);
        if (jitter > 0) freshPeriod = Math.Min(MaxMilliseconds, freshPeriod + RandomNumberGenerator.GetInt32(jitter));
        freshPeriod = Math.Min(now + freshPeriod, inherited.ExpiresAt) - now;
        long maxAge = ToMilliseconds(options.FailSafeMaxDuration, TimeSpan.MillisecondsPerDay);
        long failSafePeriod = options.IsFailSafeEnabled is true ? Math.Max(0, maxAge - freshPeriod) : 0;
        var refreshPeriod = (long)(freshPeriod * (1 - (options.EagerRefreshThreshold ?? 1)));
        return new EntryLifetime(
            freshPeriod + failSafePeriod,
            storedTags,
            failSafePeriod + refreshPeriod == 0 && !call.TracksDependencies
                ? null
                : new EntryReloadInfo(failSafePeriod, refreshPeriod, storedTags)
                {
                    IsTracked = call.TracksDependencies,
                    Reads = inherited.Reads?.Shift(-(now + freshPeriod + failSafePeriod)),
                    ETag = context?.ETag,
                    LastModified = context?.LastModified,
                });
    }

    /// <summary>
    /// Returns the lifetime with which fail-safe stores an expired value again after the factory has failed. The value
    /// counts as fresh for <see cref="PinyonEntryOptions.FailSafeThrottleDuration"/>, so that the factory is not
    /// retried during that time. The time of the entry's final removal is unchanged.
    /// </summary>
    public static EntryLifetime ForFailSafe(EntryReloadInfo reloadInfo, long remaining, PinyonEntryOptions options)
    {
        long throttle = ToMilliseconds(options.FailSafeThrottleDuration, DefaultFailSafeThrottle);
        return new EntryLifetime(
            remaining,
            reloadInfo.Tags,
            reloadInfo with { FailSafePeriod = Math.Max(0, remaining - throttle), RefreshPeriod = 0, IsStale = true });
    }

    /// <summary>Returns this lifetime with a time to live of at most <paramref name="maxTimeToLive"/>.</summary>
    public EntryLifetime Shorten(long maxTimeToLive)
    {
        long timeToLive = Math.Clamp(maxTimeToLive, 0, TimeToLive);
        EntryReloadInfo? info =
            ReloadInfo is null ? null : ReloadInfo with { Reads = ReloadInfo.Reads?.Shift(TimeToLive - timeToLive) };
        return new EntryLifetime(timeToLive, Tags, info);
    }

    /// <summary>Returns the end of a time to live that starts now. A time to live of 0 means no limit.</summary>
    public static long GetEnd(long now, long timeToLive) =>
        now + (timeToLive == 0 ? MaxMilliseconds : Math.Min(timeToLive, MaxMilliseconds));

    public static long ToMilliseconds(TimeSpan? time, long defaultValue) =>
        time is null ? defaultValue : Math.Clamp(TimeMath.ToMilliseconds(time), 0, MaxMilliseconds);
}
