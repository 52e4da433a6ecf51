namespace Pinyon.HitRates.Streams;

/// <summary>The miss ratios of one stream at one size with one seed.</summary>
internal sealed record StreamResult(string Stream, int Size, double Policy, double Lru, double Density, double Lirs)
{
    /// <summary>The lowest miss ratio among the three reference policies.</summary>
    public double Best => Math.Min(Lru, Math.Min(Density, Lirs));
}
