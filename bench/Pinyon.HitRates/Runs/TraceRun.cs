using System.Collections.Concurrent;
using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Runs;

/// <summary>Runs every policy for every combination of trace and cache size, in parallel.</summary>
internal sealed class TraceRun(HitRatesOptions options, ReferenceTable reference)
{
    private const string OwnLru = "lru";

    private readonly RunProgress _progress = new();

    private bool IsInBytes => options.Driver == CacheDriver.StoreBytes;

    private int MinSize => Math.Max(options.MinSize, IsInBytes ? CacheDrivers.MinEntriesForByteBudget : 0);

    // With a byte budget, the store's own LRU is the baseline, so it always runs.
    private IEnumerable<string> Policies =>
        (options.Policies.Count > 0 ? options.Policies : CacheKinds.Names)
            .Union(IsInBytes ? [OwnLru] : [], StringComparer.Ordinal);

    /// <summary>Yields the results in order, each as soon as it is available.</summary>
    public IEnumerable<TraceResult> GetResults() =>
        Partitioner.Create(Cells(), EnumerablePartitionerOptions.NoBuffering)
            .AsParallel()
            .AsOrdered()
            .WithDegreeOfParallelism(options.Jobs)
            .WithMergeOptions(ParallelMergeOptions.NotBuffered)
            .Select(Run)
            .SelectMany(results => results);

    private IEnumerable<Cell> Cells()
    {
        foreach (string name in TraceFile.Names(options.Folder))
        {
            if (options.Traces.Count > 0 && !options.Traces.Contains(name, StringComparer.Ordinal)) continue;
            Trace trace = TraceFile.Read(options.Folder, name);
            foreach (int size in options.Sizes.Count > 0 ? options.Sizes : reference.Sizes(name))
            {
                if (size >= MinSize) yield return new Cell(trace, size);
            }
        }
    }

    private List<TraceResult> Run(Cell cell)
    {
        List<TraceResult> results = [.. Policies.Select(policy => Run(cell, policy))];
        if (!IsInBytes) return results;
        long optimalMisses = Optimum.Misses(cell.Trace, EntryCharge.Budget(cell.Trace, cell.Size));
        double lru = results.Single(result => result.Policy == OwnLru).MissRatio;
        reference.Set(cell.Trace.Name, cell.Size, ReferenceTable.Lru, lru);
        reference.Set(
            cell.Trace.Name, cell.Size, ReferenceTable.Optimum, (double)optimalMisses / cell.Trace.Keys.Length);
        return results;
    }

    private TraceResult Run(Cell cell, string policy)
    {
        Trace trace = cell.Trace;
        using ITracedCache cache = CacheKinds.Create(options, policy, trace, cell.Size);
        long misses = 0;
        for (int i = 0; i < trace.Keys.Length; i++)
        {
            if (!cache.Access(trace.Keys[i], i)) misses++;
            _progress.Report(cell, policy, i);
        }

        return new TraceResult(trace.Name, trace.Keys.Length, trace.Unique, cell.Size, policy, misses);
    }
}
