namespace Pinyon.Observation;

/// <summary>
/// The live counters of one group on this node. <see cref="GroupStatistics"/> is their public snapshot, and documents
/// each of them.
/// </summary>
internal sealed class GroupCounters
{
    public Counter Gets { get; } = new();

    public Counter Hits { get; } = new();

    /// <summary>
    /// The number of reads served from an L1 cache. The statistics report each as both a get and a hit.
    /// </summary>
    public Counter FirstLevelHits { get; } = new();

    /// <summary>
    /// The number of loads for which the caller ran its own factory. The statistics report each as both a requested and
    /// a started load.
    /// </summary>
    public Counter FactoryCalls { get; } = new();

    public Counter Loads { get; } = new();

    public Counter LoadsDeduplicated { get; } = new();

    public Counter LocalLoads { get; } = new();

    public Counter LocalLoadErrors { get; } = new();

    public Counter PeerLoads { get; } = new();

    public Counter PeerErrors { get; } = new();

    public Counter ServerRequests { get; } = new();
}
