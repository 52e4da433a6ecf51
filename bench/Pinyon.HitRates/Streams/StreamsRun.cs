using Pinyon.HitRates.Caches;
using Pinyon.HitRates.References;
using Pinyon.HitRates.Traces;
using Pinyon.Store.Eviction;

namespace Pinyon.HitRates.Streams;

/// <summary>Replays synthetic streams through one policy and three reference policies.</summary>
internal sealed class StreamsRun(StreamsOptions options)
{
    private IReadOnlyList<string> Names => options.Streams.Count > 0 ? options.Streams : StreamKinds.Names;

    /// <summary>Returns one result for each stream, size and seed, in that order.</summary>
    public IReadOnlyList<StreamResult> GetResults() =>
    [
        .. Names
            .SelectMany(_ => options.Sizes, (name, size) => (Name: name, Size: size))
            .SelectMany(_ => Enumerable.Range(options.Seed, options.Runs), (cell, seed) => (cell.Name, cell.Size, seed))
            .AsParallel()
            .AsOrdered()
            .WithDegreeOfParallelism(options.Jobs)
            .Select(cell => Run(cell.Name, cell.Size, cell.seed)),
    ];

    private static double MissRatio(ITracedCache cache, Trace trace)
    {
        using (cache)
        {
            int misses = 0;
            for (int i = 0; i < trace.Keys.Length; i++)
            {
                if (!cache.Access(trace.Keys[i], i)) misses++;
            }

            return (double)misses / trace.Keys.Length;
        }
    }

    private StreamResult Run(string name, int size, int seed)
    {
        Trace trace = StreamKinds.Create(name, size, seed);
        HitRatesOptions cacheOptions = new() { Folder = "", Driver = options.Driver, Seed = seed };
        ITracedCache lru = new PolicyCache(
            size, trace.Unique, seed, entries => new LruPolicy(entries) { Capacity = size });
        return new StreamResult(
            name,
            size,
            MissRatio(CacheKinds.Create(cacheOptions, options.Policy, trace, size), trace),
            MissRatio(lru, trace),
            MissRatio(new DensityCache(size, trace.Unique, seed), trace),
            MissRatio(new LirsCache(size, trace.Unique), trace));
    }
}
