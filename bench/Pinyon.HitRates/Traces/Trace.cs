namespace Pinyon.HitRates.Traces;

/// <summary>A sequence of recorded or generated requests.</summary>
/// <param name="Name">The name of the trace.</param>
/// <param name="Keys">The key of each request. Keys are numbered in the order of their first appearance.</param>
/// <param name="Unique">The number of distinct keys.</param>
/// <param name="Sizes">The value size of each request in bytes, or null if sizes were not recorded.</param>
internal sealed record Trace(string Name, uint[] Keys, int Unique, int[]? Sizes = null);
