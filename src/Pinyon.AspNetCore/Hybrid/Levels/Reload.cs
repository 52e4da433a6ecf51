using System.Collections.Immutable;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>An entry's data for fail-safe and eager refresh.</summary>
/// <param name="Grace">For how many milliseconds before its end it is expired, and serves only for fail-safe.</param>
/// <param name="Refresh">For how many before that a hit loads it anew.</param>
/// <param name="Tags">Its tags, which it keeps when fail-safe stores it again.</param>
internal sealed record Reload(long Grace, long Refresh, ImmutableArray<ReadOnlyMemory<byte>> Tags)
{
    /// <inheritdoc cref="PinyonEntryContext.ETag"/>
    public string? ETag { get; init; }

    /// <inheritdoc cref="PinyonEntryContext.LastModified"/>
    public DateTimeOffset? LastModified { get; init; }
}
