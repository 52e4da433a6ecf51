namespace Pinyon.Load.Reports;

/// <summary>The user and system CPU time of the servers or of this process.</summary>
/// <param name="MicrosecondsPerRequest">The CPU time per successful request, or null if no request succeeded.</param>
/// <param name="BusyCores">The average number of busy cores.</param>
internal sealed record CpuSummary(double? MicrosecondsPerRequest, double BusyCores)
{
    public static CpuSummary From(TimeSpan used, long requests, TimeSpan elapsed) => new(
        requests == 0 ? null : Math.Round(used.TotalMicroseconds / requests, 2),
        Math.Round(used / elapsed, 3));
}
