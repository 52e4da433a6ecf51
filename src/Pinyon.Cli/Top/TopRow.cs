namespace Pinyon.Cli.Top;

/// <summary>The traffic and size of a member, a group or the whole cluster in one <see cref="TopSample"/>.</summary>
/// <remarks>The rates are null until two consecutive reports of the same process have been seen.</remarks>
internal sealed record TopRow
{
    /// <summary>The name of the member or group. Null for the whole cluster.</summary>
    public string? Name { get; init; }

    /// <summary>The member's state. Null for a group and for the whole cluster.</summary>
    public string? State { get; init; }

    public double? ReadsPerSecond { get; init; }

    public double? HitsPerSecond { get; init; }

    /// <summary>The fraction of the reads that were hits, or null if there were no reads.</summary>
    public double? HitRatio => ReadsPerSecond > 0 ? Math.Min(HitsPerSecond / ReadsPerSecond ?? 0, 1) : null;

    public double? WritesPerSecond { get; init; }

    public double? LoadsPerSecond { get; init; }

    public double? EvictionsPerSecond { get; init; }

    /// <summary>The number of entries including replicas, or null if no member has reported it.</summary>
    public long? Entries { get; init; }

    public long? UsedBytes { get; init; }

    public long? BudgetBytes { get; init; }

    /// <summary>Adds up the known values of <paramref name="parts"/>.</summary>
    public static TopRow Sum(IEnumerable<TopRow> parts)
    {
        TopRow[] all = [.. parts];
        return new TopRow
        {
            ReadsPerSecond = SumRates(part => part.ReadsPerSecond),
            HitsPerSecond = SumRates(part => part.HitsPerSecond),
            WritesPerSecond = SumRates(part => part.WritesPerSecond),
            LoadsPerSecond = SumRates(part => part.LoadsPerSecond),
            EvictionsPerSecond = SumRates(part => part.EvictionsPerSecond),
            Entries = SumSizes(part => part.Entries),
            UsedBytes = SumSizes(part => part.UsedBytes),
            BudgetBytes = SumSizes(part => part.BudgetBytes),
        };

        double? SumRates(Func<TopRow, double?> rate) =>
            all.Any(part => rate(part) is not null) ? Math.Round(all.Sum(rate) ?? 0, 2) : null;

        long? SumSizes(Func<TopRow, long?> size) => all.Any(part => size(part) is not null) ? all.Sum(size) : null;
    }
}
