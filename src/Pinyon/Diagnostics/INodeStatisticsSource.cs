namespace Pinyon.Diagnostics;

/// <summary>Exposes the statistics of a node and its groups to metrics and logging.</summary>
internal interface INodeStatisticsSource
{
    NodeStatistics Statistics { get; }

    /// <summary>The statistics of each group, keyed by group name.</summary>
    IEnumerable<KeyValuePair<string, GroupStatistics>> Groups { get; }

    /// <summary>The reads and audits of all groups, by configured key pattern.</summary>
    IEnumerable<PatternCount> PatternCounts { get; }
}
