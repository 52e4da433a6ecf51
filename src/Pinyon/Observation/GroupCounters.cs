namespace Pinyon.Observation;

/// <summary>What this node counts of one group; <see cref="GroupStatistics"/> shows and explains them.</summary>
internal sealed class GroupCounters
{
    public Counter Gets { get; } = new();

    public Counter Hits { get; } = new();

    /// <summary>Reads that a first level answered. Each is shown as a get and a hit.</summary>
    public Counter FirstLevelHits { get; } = new();

    /// <summary>Loads that callers ran themselves. Each is shown as a load that was asked for and started.</summary>
    public Counter FactoryCalls { get; } = new();

    public Counter Loads { get; } = new();

    public Counter LoadsDeduplicated { get; } = new();

    public Counter LocalLoads { get; } = new();

    public Counter LocalLoadErrors { get; } = new();

    public Counter PeerLoads { get; } = new();

    public Counter PeerErrors { get; } = new();

    public Counter ServerRequests { get; } = new();
}
