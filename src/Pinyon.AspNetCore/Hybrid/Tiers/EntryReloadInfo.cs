using Pinyon.AspNetCore.Hybrid.Freshness;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// The metadata that a <c>HybridCache</c> entry needs for fail-safe, eager refresh and dependency tracking.
/// </summary>
/// <param name="FailSafePeriod">
/// The length of the fail-safe period in milliseconds. During this last part of its time to live, the entry counts as
/// expired and only fail-safe may return it.
/// </param>
/// <param name="RefreshPeriod">
/// The length of the eager refresh period in milliseconds. During this period just before the entry expires, a hit
/// reloads the value in the background.
/// </param>
/// <param name="Tags">The entry's tags, which fail-safe stores again, and which dependent entries inherit.</param>
internal sealed record EntryReloadInfo(long FailSafePeriod, long RefreshPeriod, string[] Tags)
{
    /// <summary>Whether the entry was written by a cache that tracks dependencies.</summary>
    public bool IsTracked { get; init; }

    /// <summary>The value's queries, dated from the entry's removal, or null if the value has none.</summary>
    public TableReads? Reads { get; init; }

    /// <summary>Whether the value had expired, and fail-safe has stored it again.</summary>
    public bool IsStale { get; init; }

    /// <summary>Whether the next factory receives the value, because of fail-safe or eager refresh.</summary>
    public bool OffersStaleValue => IsStale || FailSafePeriod + RefreshPeriod > 0;

    /// <inheritdoc cref="PinyonEntryContext.ETag"/>
    public string? ETag { get; init; }

    /// <inheritdoc cref="PinyonEntryContext.LastModified"/>
    public DateTimeOffset? LastModified { get; init; }
}
