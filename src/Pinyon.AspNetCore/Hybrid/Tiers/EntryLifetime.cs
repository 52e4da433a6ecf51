using System.Security.Cryptography;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;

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
/// <param name="ReloadInfo">The entry's fail-safe and eager refresh settings, or null if it uses neither.</param>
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

    public static EntryLifetime Create(
        PinyonEntryOptions options, IEnumerable<string>? tags, PinyonEntryContext? context)
    {
        string[] storedTags = tags is null ? [] : KeyNormalizer.ToTags(tags);
        if (context is { UsesStaleValue: true })
        {
            storedTags = TagList.Fit([.. storedTags.Union(context.StaleTags, StringComparer.Ordinal)]);
        }

        long defaultValue = Math.Max(DefaultExpiration, ToMilliseconds(options.LocalCacheExpiration, 0));
        long freshPeriod = ToMilliseconds(options.Expiration, defaultValue);
        if (freshPeriod == 0) return new EntryLifetime(0, storedTags, null);

        var jitter = (int)Math.Min(ToMilliseconds(options.JitterMaxDuration, 0), int.MaxValue);
        if (jitter > 0) freshPeriod = Math.Min(MaxMilliseconds, freshPeriod + RandomNumberGenerator.GetInt32(jitter));
        long maxAge = ToMilliseconds(options.FailSafeMaxDuration, TimeSpan.MillisecondsPerDay);
        long failSafePeriod = options.IsFailSafeEnabled is true ? Math.Max(0, maxAge - freshPeriod) : 0;
        var refreshPeriod = (long)(freshPeriod * (1 - (options.EagerRefreshThreshold ?? 1)));
        return new EntryLifetime(
            freshPeriod + failSafePeriod,
            storedTags,
            failSafePeriod + refreshPeriod == 0
                ? null
                : new EntryReloadInfo(failSafePeriod, refreshPeriod, storedTags)
                {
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
            reloadInfo with { FailSafePeriod = Math.Max(0, remaining - throttle), RefreshPeriod = 0 });
    }

    public static long ToMilliseconds(TimeSpan? time, long defaultValue) =>
        time is null ? defaultValue : Math.Clamp(TimeMath.ToMilliseconds(time), 0, MaxMilliseconds);
}
