using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>How long a new entry lives, and what ends it.</summary>
/// <param name="TimeToLive">Milliseconds until it is gone; 0: it is not cached.</param>
/// <param name="Tags">Its tags.</param>
/// <param name="Reload">Null if it only expires.</param>
internal readonly record struct EntryLife(long TimeToLive, ImmutableArray<ReadOnlyMemory<byte>> Tags, Reload? Reload)
{
    //   stored                           expires                    gone
    //   ├─── hits ───┼─── and a refresh ───┼─── only for fail-safe ───┤
    //                └────── Refresh ──────┴───────── Grace ──────────┘

    /// <summary>A hundred years: sums of times do not overflow.</summary>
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

    /// <summary>The life of an expired entry that serves again for a while. Its end stays.</summary>
    public static EntryLife Throttled(Reload reload, long left, PinyonEntryOptions options)
    {
        long throttle = Milliseconds(options.FailSafeThrottleDuration, DefaultThrottle);
        return new EntryLife(left, reload.Tags, reload with { Grace = Math.Max(0, left - throttle), Refresh = 0 });
    }

    public static long Milliseconds(TimeSpan? time, long unsaid) =>
        time is null ? unsaid : Math.Clamp(EntryTimes.InMilliseconds(time), 0, Longest);
}
