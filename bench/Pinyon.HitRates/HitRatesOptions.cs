using Pinyon.HitRates.Caches;

namespace Pinyon.HitRates;

/// <summary>The options of the command line.</summary>
internal sealed record HitRatesOptions
{
    /// <summary>The folder of the traces.</summary>
    public required string Folder { get; init; }

    /// <summary>Names of policies; all if empty.</summary>
    public IReadOnlyList<string> Policies { get; init; } = [];

    /// <summary>The cache sizes in entries. If empty, each trace uses its sizes from reference.csv.</summary>
    public IReadOnlyList<int> Sizes { get; init; } = [];

    /// <summary>Names of traces; all if empty.</summary>
    public IReadOnlyList<string> Traces { get; init; } = [];

    /// <summary>Changes the hashes of the keys, to show how much figures depend on them.</summary>
    public int Seed { get; init; }

    /// <summary>The number of repetitions, each with the next seed.</summary>
    public int Runs { get; init; } = 1;

    /// <summary>The smallest cache size to simulate, in entries.</summary>
    public int MinSize { get; init; }

    /// <summary>The kind of cache that requests run through.</summary>
    public CacheDriver Driver { get; init; }

    /// <summary>The number of shards of a store, a power of two, or 0 for the store's default.</summary>
    public int Shards { get; init; }

    /// <summary>The number of simulations that run in parallel.</summary>
    public int Jobs { get; init; } = 1;

    public string? CsvFile { get; init; }
}
