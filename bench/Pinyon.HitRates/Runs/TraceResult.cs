namespace Pinyon.HitRates.Runs;

/// <summary>The number of misses of one policy for one trace and cache size.</summary>
internal sealed record TraceResult(string Trace, int Requests, int Unique, int Size, string Policy, long Misses)
{
    public double MissRatio => (double)Misses / Requests;
}
