namespace Pinyon.Simulation.Tests;

/// <summary>
/// Sums the near-cache statistics of all runs. A run that never uses the near cache would prove nothing.
/// </summary>
internal sealed class NearCacheTotals
{
    public long Hits { get; private set; }

    public long Invalidated { get; private set; }

    public long LeaseWaits { get; private set; }

    public long LeasesLost { get; private set; }

    public void Add(SimulatedNode node)
    {
        NearCacheStatistics copies = node.Group.Statistics.NearCache;
        Hits += copies.Hits;
        Invalidated += copies.Invalidations;
        LeaseWaits += node.Node.Statistics.LeaseWaits;
        LeasesLost += node.Node.Statistics.LeasesLost;
    }

    public override string ToString() =>
        $"{Hits} near-cache hits, {Invalidated} invalidations, {LeaseWaits} leases waited for, {LeasesLost} lost";
}
