namespace Pinyon.Benchmarks;

/// <summary>The driver's parameters for one round of a workload.</summary>
/// <param name="Callers">The number of concurrent callers.</param>
/// <param name="BatchSize">
/// The number of operations that a caller runs between two readings of the clock. Use 1 to measure latency, and a
/// large number for operations that are about as fast as the clock.
/// </param>
/// <param name="Duration">How long the callers run.</param>
internal sealed record Round(int Callers, int BatchSize, TimeSpan Duration);
