namespace Pinyon.Diagnostics;

/// <summary>A snapshot of the statistics of a node and all of its groups.</summary>
/// <param name="Node">The node-level statistics.</param>
/// <param name="Groups">The statistics of each group, keyed by group name.</param>
/// <param name="PatternCounts">The reads and audits of all groups, by configured key pattern.</param>
internal sealed record StatisticsSnapshot(
    NodeStatistics Node, KeyValuePair<string, GroupStatistics>[] Groups, PatternCount[] PatternCounts);
