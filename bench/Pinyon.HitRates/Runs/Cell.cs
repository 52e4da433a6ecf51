using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Runs;

/// <summary>A combination of a trace and a cache size in entries.</summary>
internal sealed record Cell(Trace Trace, int Size);
