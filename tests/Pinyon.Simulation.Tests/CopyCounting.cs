namespace Pinyon.Simulation.Tests;

/// <summary>
/// Sums the near-cache statistics of all runs. A run that never uses the near cache would prove nothing.
/// </summary>
internal sealed class CopyCounting
{
    public long Hits { get; private set; }

    public long Revoked { get; private set; }

    public long LeaseWaits { get; private set; }

    public long LeasesLost { get; private set; }

    public void Add(SimulatedNode node)
    {
        NearCacheStatistics copies = node.Group.Statistics.NearCache;
        Hits += copies.Hits;
        Revoked += copies.Invalidations;
        LeaseWaits += node.Node.Statistics.LeaseWaits;
        LeasesLost += node.Node.Statistics.LeasesLost;
    }

    public override string ToString() =>
        $"{Hits} near-cache hits, {Revoked} invalidations, {LeaseWaits} leases waited for, {LeasesLost} lost";
}
