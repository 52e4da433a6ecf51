namespace Pinyon.Diagnostics;

/// <summary>One time series of a metric that is divided by group, configured key pattern and result.</summary>
internal sealed record PatternCount(string Instrument, string Group, string Pattern, string Result, long Value)
{
    public const string Reads = "pinyon.reads";
    public const string UnusableHits = "pinyon.reads.unusable_hits";
    public const string Audits = "pinyon.audits";
}
