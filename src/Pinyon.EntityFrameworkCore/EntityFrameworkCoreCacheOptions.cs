using Pinyon.AspNetCore.Hybrid.Freshness;

namespace Pinyon;

/// <summary>Options for all of an application's entries and pages that are read through EF Core.</summary>
public sealed class EntityFrameworkCoreCacheOptions
{
    /// <summary>
    /// The time within which a change becomes visible that Pinyon does not see, such as one of another program. The
    /// default is 15 seconds. An entry lives no longer than this after its first query, unless the counters of
    /// PostgreSQL show that its tables have had no such change. Below 15 seconds, those counters are not used.
    /// </summary>
    /// <remarks>
    /// The limit also applies to a factory or page that sends neither a query nor an HTTP request, unless its call or
    /// policy sets an expiration or tags, or ignores dependencies.
    /// <see cref="Timeout.InfiniteTimeSpan"/> turns the limit off, for an application that is its database's only
    /// writer. Entries then keep their expiration, and stay stale until then after a change that Pinyon does not see.
    /// </remarks>
    public TimeSpan MaxStaleness { get; set; } = TimeSpan.FromMilliseconds(StalenessBound.Default.Milliseconds!.Value);

    internal bool IsValid => MaxStaleness > TimeSpan.Zero || MaxStaleness == Timeout.InfiniteTimeSpan;

    internal StalenessBound ToBound() =>
        new(MaxStaleness == Timeout.InfiniteTimeSpan ? null : (long)Math.Ceiling(MaxStaleness.TotalMilliseconds));
}
