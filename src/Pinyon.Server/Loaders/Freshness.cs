namespace Pinyon.Server.Loaders;

/// <summary>How the headers of one or more HTTP responses allow a loaded value to be cached.</summary>
/// <param name="RequiredOverride">The level of override without which the value is private, or Off.</param>
/// <param name="Lifetime">
/// The remaining freshness lifetime, which is negative if it ended before the response arrived. Null uses the group's.
/// </param>
/// <param name="StaleIfError">The stale-if-error period. Null uses the group's.</param>
/// <param name="StaleWhileRevalidate">How long the expired value may be served while it is reloaded.</param>
internal sealed record Freshness(
    CacheOverride RequiredOverride, TimeSpan? Lifetime, TimeSpan? StaleIfError, TimeSpan StaleWhileRevalidate = default)
{
    /// <summary>The freshness of a response without caching headers.</summary>
    public static Freshness Unspecified { get; } = new(CacheOverride.Off, Lifetime: null, StaleIfError: null);

    /// <summary>Whether the value may be neither cached nor shared between callers.</summary>
    public bool IsPrivate => RequiredOverride is not CacheOverride.Off;

    /// <summary>Whether the value has expired on arrival, so that the next read waits for the origin again.</summary>
    public bool IsUnusableOnArrival => !IsPrivate && Lifetime + StaleWhileRevalidate <= TimeSpan.Zero;

    /// <summary>Returns the strictest combination of this freshness and another one.</summary>
    /// <param name="other">The freshness of another response on the way to the same value.</param>
    /// <param name="groupLifetime">The time that a null <see cref="Lifetime"/> stands for, or null for forever.</param>
    /// <param name="groupStaleIfError">The time that a null <see cref="StaleIfError"/> stands for.</param>
    public Freshness Restrict(Freshness other, TimeSpan? groupLifetime, TimeSpan groupStaleIfError) => new(
        RequiredOverride > other.RequiredOverride ? RequiredOverride : other.RequiredOverride,
        GetShorter(Lifetime, other.Lifetime, groupLifetime ?? TimeSpan.MaxValue),
        GetShorter(StaleIfError, other.StaleIfError, groupStaleIfError),
        StaleWhileRevalidate < other.StaleWhileRevalidate ? StaleWhileRevalidate : other.StaleWhileRevalidate);

    /// <summary>Returns <paramref name="result"/> with the caching options of this freshness.</summary>
    public LoadResult ApplyTo(LoadResult result)
    {
        if (IsPrivate) return result with { IsCacheable = false, IsPrivate = true };

        // A response that is stale on arrival has already used a part of its periods for stale values.
        bool isFresh = Lifetime is null || Lifetime > TimeSpan.Zero;
        TimeSpan overdue = isFresh ? TimeSpan.Zero : -Lifetime.GetValueOrDefault();
        result = result with
        {
            StaleIfError = StaleIfError < overdue ? TimeSpan.Zero : StaleIfError - overdue,
            StaleWhileRevalidate = StaleWhileRevalidate > overdue ? StaleWhileRevalidate - overdue : null,
        };
        if (isFresh) return result with { TimeToLive = Lifetime };
        return result.IsUsefulWhenExpired
            ? result with { TimeToLive = TimeSpan.Zero }
            : result with { IsCacheable = false };
    }

    private static TimeSpan? GetShorter(TimeSpan? first, TimeSpan? second, TimeSpan fallback) =>
        (first ?? fallback) <= (second ?? fallback) ? first : second;
}
