using System.Text;
using Pinyon.HitRates.Runs;
using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Reports;

/// <summary>Formats results as text for the console.</summary>
internal static class ResultText
{
    private static readonly string[] Others = [ReferenceTable.Lru, "ARC", "Caffeine", ReferenceTable.Optimum];

    /// <summary>Formats the miss ratio for one trace and size, beside those of the reference policies.</summary>
    public static string Line(TraceResult result, ReferenceTable reference)
    {
        StringBuilder line = new();
        line.Append($"{result.Trace,-14} {result.Size,7} {result.Policy,-13} misses {100 * result.MissRatio,7:F3} %");
        foreach (string other in Others)
        {
            double? others = reference.MissRatio(result.Trace, result.Size, other);
            if (others is { } ratio) line.Append($"  {other} {100 * ratio:F3}");
        }

        if (GapClosed.ShareOf(result, reference) is { } share) line.Append($"  gap closed {share:+0.000;-0.000}");
        return line.ToString();
    }

    /// <summary>Formats one line per policy with the gap that the policy closed.</summary>
    public static string Summary(IEnumerable<(string Policy, GapClosed? Sum)> sums)
    {
        StringBuilder table = new();
        foreach ((string policy, GapClosed? sum) in sums)
        {
            table.AppendLine(sum is null
                ? $"{policy,-14} no reference to compare with"
                : $"{policy,-14} gap closed {sum.Share:+0.0000;-0.0000}"
                    + $"  worst cell against LRU {100 * sum.Worst:+0.0;-0.0} %"
                    + $"  not worse in {sum.NotWorse} of {sum.Cells}");
        }

        return table.ToString();
    }

    /// <summary>Formats one line per policy with the mean, minimum and maximum of several runs.</summary>
    public static string Spread(IEnumerable<(string Policy, GapClosed? Sum)> sums)
    {
        StringBuilder table = new("\n");
        foreach (var runs in sums.GroupBy(row => row.Policy, row => row.Sum, StringComparer.Ordinal))
        {
            List<GapClosed> known = [.. runs.OfType<GapClosed>()];
            if (known.Count == 0) continue;
            table.AppendLine($"{runs.Key,-14} {known.Count} runs:"
                + $" gap closed {known.Average(sum => sum.Share):+0.0000;-0.0000}"
                + $" ({known.Min(sum => sum.Share):+0.0000;-0.0000} to {known.Max(sum => sum.Share):+0.0000;-0.0000})"
                + $"  worst cell of all against LRU {100 * known.Max(sum => sum.Worst):+0.0;-0.0} %");
        }

        return table.ToString();
    }
}
