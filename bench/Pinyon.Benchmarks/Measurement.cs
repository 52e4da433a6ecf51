namespace Pinyon.Benchmarks;

/// <summary>The result of one round of a workload, which the worker sends to the driver as JSON.</summary>
/// <param name="Operations">The number of operations that all callers completed.</param>
/// <param name="Seconds">The elapsed time of the round.</param>
/// <param name="CpuSeconds">The user and system CPU time of the worker process during the round.</param>
/// <param name="AllocatedBytes">The managed memory that the worker process allocated during the round.</param>
/// <param name="P99Seconds">The 99th percentile of the duration of a batch of operations.</param>
internal sealed record Measurement(
    long Operations, double Seconds, double CpuSeconds, long AllocatedBytes, double P99Seconds);
