namespace Pinyon.Diagnostics;

/// <summary>
/// The live counters of one group on this node. <see cref="GroupStatistics"/> is their public snapshot, and documents
/// each of them.
/// </summary>
internal sealed class GroupCounters
{
    public StripedCounter Gets { get; } = new();

    public StripedCounter Hits { get; } = new();

    /// <summary>
    /// The number of reads served from an L1 cache. The statistics report each as both a get and a hit.
    /// </summary>
    public StripedCounter L1Hits { get; } = new();

    /// <summary>
    /// The number of loads for which the caller ran its own factory. The statistics report each as both a requested and
    /// a started load.
    /// </summary>
    public StripedCounter FactoryCalls { get; } = new();

    public StripedCounter Loads { get; } = new();

    public StripedCounter LoadsDeduplicated { get; } = new();

    public StripedCounter LocalLoads { get; } = new();

    public StripedCounter LocalLoadErrors { get; } = new();

    public StripedCounter PeerLoads { get; } = new();

    public StripedCounter PeerErrors { get; } = new();

    public StripedCounter ServerRequests { get; } = new();
}
