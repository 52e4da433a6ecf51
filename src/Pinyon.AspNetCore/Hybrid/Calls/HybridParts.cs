using Pinyon.AspNetCore.Hybrid.Levels;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>What the reads, loads and writes of one cache share.</summary>
/// <param name="Levels">Where entries are.</param>
/// <param name="Events">What is counted and logged.</param>
/// <param name="LongestLoad">After this a load is cancelled.</param>
/// <param name="Disposed">Cancelled when the cache ends.</param>
internal sealed record HybridParts(
    BothLevels Levels, HybridEvents Events, TimeSpan LongestLoad, CancellationToken Disposed)
{
    public LocalFlights Flights { get; } = new();

    public TimeProvider Time => Levels.Second.Node.TimeProvider;

    /// <summary>A version for what is not written to the cluster: clears that come later are above it.</summary>
    public ulong NextVersion() => Levels.Second.Node.Clock.Next();
}
