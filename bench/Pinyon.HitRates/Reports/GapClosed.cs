using Pinyon.HitRates.Runs;
using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Reports;

/// <summary>Summarizes how much of the gap between the miss ratios of LRU and the optimum a policy closes.</summary>
/// <param name="Share">
/// The closed fraction of the gap, averaged over the sizes of each trace and then over the traces.
/// </param>
/// <param name="Worst">The largest relative increase of misses over LRU; 0.05 means 5% more misses.</param>
/// <param name="NotWorse">
/// The number of trace and size combinations in which the policy had no more misses than LRU.
/// </param>
/// <param name="Cells">The number of trace and size combinations.</param>
internal sealed record GapClosed(double Share, double Worst, int NotWorse, int Cells)
{
    // If LRU's miss ratio is closer than this to the optimum, the closed fraction is mostly noise and is ignored.
    private const double MinGap = 0.02;

    // The miss ratios of LRU in reference.csv have four decimal places.
    private const double Rounding = 5e-5;

    /// <summary>Returns the summary of each policy, best first.</summary>
    public static IReadOnlyList<(string Policy, GapClosed? Sum)> ByPolicy(
        IEnumerable<TraceResult> results, ReferenceTable reference) =>
    [
        .. results.GroupBy(result => result.Policy, StringComparer.Ordinal)
            .Select(group => (Policy: group.Key, Sum: Of(group, reference)))
            .OrderByDescending(row => row.Sum?.Share ?? double.NegativeInfinity),
    ];

    /// <summary>
    /// Summarizes the results of one policy. Returns null if none of the results has a reference value.
    /// </summary>
    public static GapClosed? Of(IEnumerable<TraceResult> results, ReferenceTable reference)
    {
        Dictionary<string, List<double>> shares = [];
        double worst = double.NegativeInfinity;
        int cells = 0;
        int notWorse = 0;
        foreach (TraceResult result in results)
        {
            if (reference.MissRatio(result.Trace, result.Size, ReferenceTable.Lru) is not { } lru) continue;
            cells++;
            if (result.MissRatio <= lru + Rounding) notWorse++;
            worst = Math.Max(worst, result.MissRatio / lru - 1);
            if (ShareOf(result, reference) is not { } share) continue;
            if (!shares.TryGetValue(result.Trace, out List<double>? list)) shares[result.Trace] = list = [];
            list.Add(share);
        }

        if (cells == 0) return null;
        double mean = shares.Values.Select(list => list.Average()).DefaultIfEmpty().Average();
        return new GapClosed(mean, worst, notWorse, cells);
    }

    /// <summary>
    /// Returns the closed fraction of the gap for one result, or null if there is no reference or the gap is
    /// negligible.
    /// </summary>
    public static double? ShareOf(TraceResult result, ReferenceTable reference)
    {
        double? gap = reference.MissRatio(result.Trace, result.Size, ReferenceTable.Lru)
            - reference.MissRatio(result.Trace, result.Size, ReferenceTable.Optimum);
        if (gap is null or < MinGap) return null;
        return (reference.MissRatio(result.Trace, result.Size, ReferenceTable.Lru) - result.MissRatio) / gap;
    }
}
