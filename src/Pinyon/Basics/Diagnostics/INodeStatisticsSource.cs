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

/// <summary>One time series of a metric that is divided by group, configured key pattern and result.</summary>
internal sealed record PatternCount(string Instrument, string Group, string Pattern, string Result, long Value)
{
    public const string Reads = "pinyon.reads";
    public const string UnusableHits = "pinyon.reads.unusable_hits";
    public const string Audits = "pinyon.audits";
}
