using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>
/// The live counters of one group on this node. <see cref="GroupStatistics"/> is their public snapshot, and documents
/// each of them.
/// </summary>
internal sealed class GroupCounters
{
    private readonly OrderedLock _loaderLock = new();
    private LoaderStatistics _loader;

    public StripedCounter Gets { get; } = new();

    public StripedCounter Hits { get; } = new();

    /// <summary>
    /// The number of hits that were served without a request. The group's statistics count each as both a get and a
    /// hit, so that such a read needs only one atomic increment.
    /// </summary>
    public StripedCounter DirectHits { get; } = new();

    /// <summary>
    /// The number of reads that were served from the application's in-process object cache (L1). The group's statistics
    /// count each such read as both a get and a hit.
    /// </summary>
    public StripedCounter L1Hits { get; } = new();

    /// <summary>
    /// The number of times that a caller ran its own factory callback to produce a missing value. The group's
    /// statistics count each such call as both a requested load and a started load.
    /// </summary>
    public StripedCounter FactoryCalls { get; } = new();

    public StripedCounter Loads { get; } = new();

    public StripedCounter LoadsDeduplicated { get; } = new();

    public StripedCounter LocalLoads { get; } = new();

    public StripedCounter LocalLoadErrors { get; } = new();

    public StripedCounter StaleAnswers { get; } = new();

    public StripedCounter PeerLoads { get; } = new();

    public StripedCounter PeerErrors { get; } = new();

    public StripedCounter Failures { get; } = new();

    public StripedCounter ServerRequests { get; } = new();

    public LoaderStatistics Loader
    {
        get
        {
            using (_loaderLock.Enter()) return _loader;
        }
    }

    /// <summary>Counts the load of one key by this node's loader.</summary>
    public void RecordLoad(LoadResult result, TimeSpan duration)
    {
        var load = new LoaderStatistics
        {
            Found = result.Status is LoadStatus.Found ? 1 : 0,
            NotModified = result.Status is LoadStatus.NotModified ? 1 : 0,
            NotFound = result.Status is LoadStatus.NotFound ? 1 : 0,
            Failed = result.IsFailure ? 1 : 0,
            Bytes = result.Bytes.Length,
            Duration = duration,
        };
        using (_loaderLock.Enter()) _loader = _loader.Add(load);
        (result.IsFailure ? LocalLoadErrors : LocalLoads).Add(1);
    }

    /// <summary>Counts the items of another member's request, if they are gets or loads.</summary>
    public void RecordPeerItems(PeerOperation operation, int count)
    {
        if (operation is not (PeerOperation.Get or PeerOperation.Load)) return;
        Gets.Add(count);
        ServerRequests.Add(count);
    }
}
