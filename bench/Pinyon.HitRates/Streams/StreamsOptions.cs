using Pinyon.HitRates.Caches;

namespace Pinyon.HitRates.Streams;

/// <summary>The options of the <c>streams</c> command, which replays synthetic request streams.</summary>
internal sealed record StreamsOptions
{
    /// <summary>Names of streams; all if empty.</summary>
    public IReadOnlyList<string> Streams { get; init; } = [];

    public required string Policy { get; init; }

    /// <summary>The cache sizes in entries.</summary>
    public required IReadOnlyList<int> Sizes { get; init; }

    /// <summary>Whether the policy runs alone or in a store. Both are limited by the number of entries.</summary>
    public CacheDriver Driver { get; init; }

    public int Seed { get; init; }

    /// <summary>The number of repetitions, each with the next seed.</summary>
    public int Runs { get; init; } = 1;

    public int Jobs { get; init; } = 1;
}
