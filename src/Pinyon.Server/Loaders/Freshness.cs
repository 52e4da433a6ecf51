namespace Pinyon.Server.Loaders;

/// <summary>How the headers of one or more HTTP responses allow a loaded value to be cached.</summary>
/// <param name="IsPrivate">Whether the value may be neither cached nor shared between callers.</param>
/// <param name="Lifetime">
/// The remaining freshness lifetime, which is negative if it ended before the response arrived. Null uses the group's.
/// </param>
/// <param name="StaleIfError">The stale-if-error period. Null uses the group's.</param>
internal sealed record Freshness(bool IsPrivate, TimeSpan? Lifetime, TimeSpan? StaleIfError)
{
    /// <summary>The freshness of a response without caching headers.</summary>
    public static Freshness Unspecified { get; } = new(IsPrivate: false, Lifetime: null, StaleIfError: null);

    /// <summary>Returns the strictest combination of this freshness and another one.</summary>
    /// <param name="other">The freshness of another response on the way to the same value.</param>
    /// <param name="groupLifetime">The time that a null <see cref="Lifetime"/> stands for, or null for forever.</param>
    /// <param name="groupStaleIfError">The time that a null <see cref="StaleIfError"/> stands for.</param>
    public Freshness Restrict(Freshness other, TimeSpan? groupLifetime, TimeSpan groupStaleIfError) => new(
        IsPrivate || other.IsPrivate,
        GetShorter(Lifetime, other.Lifetime, groupLifetime ?? TimeSpan.MaxValue),
        GetShorter(StaleIfError, other.StaleIfError, groupStaleIfError));

    /// <summary>Returns <paramref name="result"/> with the caching options of this freshness.</summary>
    public LoadResult ApplyTo(LoadResult result)
    {
        if (IsPrivate) return result with { IsCacheable = false, IsPrivate = true };

        bool isFresh = Lifetime is null || Lifetime > TimeSpan.Zero;
        if (isFresh) return result with { TimeToLive = Lifetime, StaleIfError = StaleIfError };

        // The response is stale on arrival, and has already used a part of its stale-if-error period.
        TimeSpan? staleIfError = StaleIfError + Lifetime;
        result = result with { StaleIfError = staleIfError < TimeSpan.Zero ? TimeSpan.Zero : staleIfError };
        return result.IsUsefulWhenExpired
            ? result with { TimeToLive = TimeSpan.Zero }
            : result with { IsCacheable = false };
    }

    private static TimeSpan? GetShorter(TimeSpan? first, TimeSpan? second, TimeSpan fallback) =>
        (first ?? fallback) <= (second ?? fallback) ? first : second;
}
