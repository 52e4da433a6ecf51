namespace Pinyon.Cluster.Tests.Soak;

/// <summary>A lower bound on the successes of one kind of client.</summary>
/// <param name="Name">The successes, as a plural noun for the report.</param>
/// <param name="MinRatio">The least fraction of the possible successes.</param>
internal sealed record SoakAim(string Name, double MinRatio)
{
    public static SoakAim Sessions { get; } = new("surviving sessions", 0.99);

    public static SoakAim Removals { get; } = new("precise tag removals", 1);

    public static SoakAim Scans { get; } = new("complete scans", 1);

    public static SoakAim Updates { get; } = new("applied updates", 1);

    /// <summary>HybridCache hides a failed read by running the factory. Removals make 12% of reads miss.</summary>
    public static SoakAim HybridHits { get; } = new("HybridCache hits", 0.75);
}
