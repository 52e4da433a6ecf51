using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// The lifetime settings with which a <c>HybridCache</c> entry is stored: its time to live, its tags, and its fail-safe
/// and eager refresh periods.
/// </summary>
/// <param name="TimeToLive">
/// The time in milliseconds until the entry is removed, including any fail-safe period. 0 means that the value is not
/// cached.
/// </param>
/// <param name="Tags">The UTF-8 encoded tags by which the entry can be invalidated.</param>
/// <param name="Reload">The entry's fail-safe and eager refresh settings, or null if it uses neither.</param>
internal readonly record struct EntryLife(long TimeToLive, ImmutableArray<ReadOnlyMemory<byte>> Tags, Reload? Reload)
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
    public const long Longest = 36_500 * TimeSpan.MillisecondsPerDay;

    private const long DefaultExpiration = 5 * TimeSpan.MillisecondsPerMinute;
    private const long DefaultThrottle = 30 * TimeSpan.MillisecondsPerSecond;

    public static EntryLife Of(PinyonEntryOptions options, IEnumerable<string>? tags, PinyonEntryContext? context)
    {
        ImmutableArray<ReadOnlyMemory<byte>> names = tags is null
            ? []
            : [.. AnyText.TagsOf(tags.Where(static tag => !string.IsNullOrEmpty(tag))).Select(Encoding.UTF8.GetBytes)];
        long unsaid = Math.Max(DefaultExpiration, Milliseconds(options.LocalCacheExpiration, 0));
        long fresh = Milliseconds(options.Expiration, unsaid);
        if (fresh == 0) return new EntryLife(0, names, null);

        var jitter = (int)Math.Min(Milliseconds(options.JitterMaxDuration, 0), int.MaxValue);
        if (jitter > 0) fresh = Math.Min(Longest, fresh + RandomNumberGenerator.GetInt32(jitter));
        long kept = Milliseconds(options.FailSafeMaxDuration, TimeSpan.MillisecondsPerDay);
        long grace = options.IsFailSafeEnabled is true ? Math.Max(0, kept - fresh) : 0;
        var refresh = (long)(fresh * (1 - (options.EagerRefreshThreshold ?? 1)));
        return new EntryLife(fresh + grace, names, grace + refresh == 0 ? null : new Reload(grace, refresh, names)
        {
            ETag = context?.ETag,
            LastModified = context?.LastModified,
        });
    }

    /// <summary>
    /// Returns the lifetime with which an expired entry is stored again after its factory has failed. The entry counts
    /// as fresh for the fail-safe throttle duration, and the time of its final removal is unchanged.
    /// </summary>
    public static EntryLife Throttled(Reload reload, long left, PinyonEntryOptions options)
    {
        long throttle = Milliseconds(options.FailSafeThrottleDuration, DefaultThrottle);
        return new EntryLife(left, reload.Tags, reload with { Grace = Math.Max(0, left - throttle), Refresh = 0 });
    }

    public static long Milliseconds(TimeSpan? time, long unsaid) =>
        time is null ? unsaid : Math.Clamp(EntryTimes.InMilliseconds(time), 0, Longest);
}
