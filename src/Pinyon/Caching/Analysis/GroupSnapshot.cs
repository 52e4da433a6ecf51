namespace Pinyon.Analysis;

/// <summary>
/// What was observed of one group. Snapshots of different minutes and nodes are merged, and members exchange them.
/// </summary>
internal sealed record GroupSnapshot
{
    /// <summary>The length of the lists of missed keys and of large keys.</summary>
    public const int MaxKeys = 10;

    // No real counter reaches this value, and sums of such counters do not overflow.
    private const long MaxCount = 1L << 48;

    public required string Name { get; init; }

    public IReadOnlyList<PatternRow> Rows { get; set; } = [];

    /// <summary>The configured patterns among <see cref="Rows"/>, in order of precedence.</summary>
    public IReadOnlyList<string> Configured { get; set; } = [];

    /// <summary>The prefixes that <see cref="PatternDetector"/> has learned.</summary>
    public IReadOnlyList<string> VariablePrefixes { get; set; } = [];

    public IReadOnlyList<MissedKey> MissedKeys { get; set; } = [];

    public IReadOnlyList<LargeKey> LargestKeys { get; set; } = [];

    /// <summary>The <see cref="DurationHistogram.Counts"/> of requests that had to wait.</summary>
    public long[] RequestDurations { get; set; } = [];

    /// <summary>The <see cref="DurationHistogram.Counts"/> of loads.</summary>
    public long[] LoadDurations { get; set; } = [];

    /// <inheritdoc cref="TrafficSummary.Estimated"/>
    public bool AreReadsEstimated { get; init; }

    /// <inheritdoc cref="GroupAnalysis.MemoryEstimated"/>
    public bool IsMemoryEstimated { get; init; }

    /// <summary>The percentage of the store that the search for the largest keys has not reached yet.</summary>
    public byte UnscannedPercent { get; init; }

    public bool IsAudited { get; init; }

    /// <summary>Whether the group has a loader or a HybridCache.</summary>
    public bool IsReadThrough { get; init; }

    /// <inheritdoc cref="GroupOptions.OriginName"/>
    public string? OriginName { get; init; }

    /// <summary>Merges the snapshots that describe the same group.</summary>
    /// <param name="parts">Snapshots of any groups.</param>
    /// <param name="maxRows">The number of detected patterns to keep for each group.</param>
    public static GroupSnapshot[] Merge(IEnumerable<GroupSnapshot> parts, int maxRows) =>
    [
        .. parts
            .GroupBy(part => part.Name, (name, same) => Merge(name, [.. same], maxRows), StringComparer.Ordinal)
            .OrderBy(group => group.Name, StringComparer.Ordinal),
    ];

    /// <summary>Checks what the serializer does not check in a snapshot from another node.</summary>
    public static bool IsValid(GroupSnapshot? snapshot) =>
        snapshot is { UnscannedPercent: <= 100 }
        && snapshot.Rows.All(row => row is not null && row.Counts.All(IsCount))
        && snapshot.Configured.Concat(snapshot.VariablePrefixes).All(text => text is { Length: > 0 })
        && snapshot.MissedKeys.All(key => key is not null && IsCount(key.Misses))
        && snapshot.LargestKeys.All(key => key is not null)
        && snapshot.RequestDurations.Concat(snapshot.LoadDurations).All(IsCount);

    private static bool IsCount(long count) => count is >= 0 and < MaxCount;

    private static MissedKey Merge(IGrouping<string, MissedKey> same) =>
        same.MaxBy(key => key.Misses)! with { Misses = same.Sum(key => key.Misses) };

    private static GroupSnapshot Merge(string name, GroupSnapshot[] parts, int maxRows)
    {
        string[] configured =
            [.. parts.SelectMany(part => part.Configured).Distinct().Take(ConfiguredPatterns.MaxCount)];
        var table = new PatternTable(new ConfiguredPatterns(configured), 4 * PatternTable.MaxRows);
        foreach (GroupSnapshot part in parts)
        {
            table.Add(part.Rows.Where(row => row.Counts.Any(count => count > 0)), part.VariablePrefixes);
            table.Trim(2 * PatternTable.MaxRows);
        }

        table.Trim(maxRows);
        int maxKeys = Math.Min(MaxKeys, maxRows / 2);
        IEnumerable<MissedKey> missed = parts.SelectMany(part => part.MissedKeys).GroupBy(key => key.Key).Select(Merge);
        IEnumerable<LargeKey> large = parts.SelectMany(part => part.LargestKeys).DistinctBy(key => key.Key);
        return new GroupSnapshot
        {
            Name = name,
            Rows = table.SortByImportance(),
            Configured = [.. configured.Intersect(table.Rows.Select(row => row.Pattern))],
            VariablePrefixes = [.. table.VariablePrefixes.Take(maxRows)],
            MissedKeys = [.. missed.OrderByDescending(key => key.Misses).Take(maxKeys)],
            LargestKeys = [.. large.OrderByDescending(key => key.Bytes).Take(maxKeys)],
            RequestDurations = DurationHistogram.Sum(parts.Select(part => part.RequestDurations)).Counts,
            LoadDurations = DurationHistogram.Sum(parts.Select(part => part.LoadDurations)).Counts,
            AreReadsEstimated = parts.Any(part => part.AreReadsEstimated),
            IsMemoryEstimated = parts.Any(part => part.IsMemoryEstimated),
            UnscannedPercent = parts.Max(part => part.UnscannedPercent),
            IsAudited = parts.Any(part => part.IsAudited),
            IsReadThrough = parts.Any(part => part.IsReadThrough),
            OriginName = parts.Select(part => part.OriginName).OfType<string>().FirstOrDefault(),
        };
    }
}

/// <summary>The observations of one node, possibly merged with those of the clients that are connected to it.</summary>
/// <param name="Groups">The groups that have entries or recent requests.</param>
/// <param name="WindowSeconds">The time that the counters of requests cover.</param>
/// <param name="HistorySeconds">How far back the node remembers the removals of tracked keys.</param>
/// <param name="Clients">The number of clients whose observations are included.</param>
/// <param name="MissingClients">The number of connected clients that did not reply.</param>
internal sealed record NodeSnapshot(
    IReadOnlyList<GroupSnapshot> Groups, uint WindowSeconds, uint HistorySeconds, ushort Clients, ushort MissingClients)
{
    /// <summary>The rows that the groups of one snapshot share, so that the snapshot fits into a report.</summary>
    public const int MaxRows = 768;

    /// <summary>Merges snapshots by group, and keeps fewer patterns of each if there are many groups.</summary>
    public static GroupSnapshot[] Merge(GroupSnapshot[] all)
    {
        int groupCount = Math.Max(all.DistinctBy(part => part.Name).Count(), 1);
        return GroupSnapshot.Merge(all, Math.Min(MaxRows / groupCount, PatternTable.MaxRows));
    }
}
