using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The components that the read, load and write paths of one <c>HybridCache</c> share.</summary>
/// <param name="Group">The group that stores the entries in the cluster.</param>
/// <param name="Tiers">Provides access to the in-process (L1) cache and the cluster (L2).</param>
/// <param name="Events">Counts and logs cache events.</param>
/// <param name="MaxFactoryTime">The time after which a running factory is cancelled.</param>
/// <param name="Disposed">A token that is cancelled when the cache is disposed.</param>
internal sealed record HybridCacheComponents(
    CacheGroup Group,
    TieredReader Tiers,
    HybridEventReporter Events,
    TimeSpan MaxFactoryTime,
    CancellationToken Disposed)
{
    public LocalFlightTable Flights { get; } = new();

    public TimeProvider Time => Tiers.L2.TimeProvider;
}
