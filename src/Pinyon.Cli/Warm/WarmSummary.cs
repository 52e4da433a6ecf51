using System.Text.Json.Serialization;

namespace Pinyon.Cli.Warm;

/// <summary>The outcomes of the keys that <c>pinyon warm</c> has read.</summary>
internal sealed record WarmSummary
{
    /// <summary>The keys that were loaded and stored, or were already in the cache.</summary>
    public int Cached { get; init; }

    /// <summary>The keys that were loaded, but were no longer in the cache at the end.</summary>
    public int Dropped { get; init; }

    public int NotFound { get; init; }

    /// <summary>The keys whose values the origin does not allow to be served from the cache.</summary>
    public int Uncacheable { get; init; }

    public int Failed { get; init; }

    public string? FirstNotFound { get; init; }

    /// <summary>The first key that failed, and the reason.</summary>
    public string? FirstFailure { get; init; }

    [JsonIgnore]
    public int Total => Cached + Dropped + NotFound + Uncacheable + Failed;
}
