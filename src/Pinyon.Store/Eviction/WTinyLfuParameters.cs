namespace Pinyon.Store.Eviction;

/// <summary>
/// The parameters of <see cref="WTinyLfuPolicy"/> that <see cref="WTinyLfuTuner"/> adapts to the workload.
/// </summary>
/// <param name="WindowFraction">The fraction of the cache's capacity that the LRU window gets, from 0 to 1.</param>
/// <param name="IsStrict">
/// Whether the <see cref="AdmissionPolicy"/> uses strict mode, in which a new entry replaces an existing entry only if
/// it was requested more often.
/// </param>
internal readonly record struct WTinyLfuParameters(double WindowFraction, bool IsStrict);
