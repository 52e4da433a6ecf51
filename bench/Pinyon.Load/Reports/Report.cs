using Pinyon.Load.Figures;
using Pinyon.Load.Options;

namespace Pinyon.Load.Reports;

/// <summary>All figures of a run; <c>--json</c> writes them as JSON.</summary>
internal sealed record Report
{
    public required LoadOptions Options { get; init; }

    /// <summary>The time from the start of the measurement window until the last response.</summary>
    public required double MeasuredSeconds { get; init; }

    /// <summary>
    /// The number of successful requests. Rates, latencies and CPU time per request refer to these requests.
    /// </summary>
    public required long Requests { get; init; }

    public required double RequestsPerSecond { get; init; }

    public required long ReadRequests { get; init; }

    public required long Items { get; init; }

    public required double ItemsPerSecond { get; init; }

    public required long Misses { get; init; }

    public required LatencySummary LatencyMilliseconds { get; init; }

    public required long ErrorCount { get; init; }

    public required IReadOnlyDictionary<string, long> Errors { get; init; }

    /// <summary>CPU time of all servers; null without <c>--pid</c>, or if a server exited.</summary>
    public required CpuSummary? ServerCpu { get; init; }

    public required CpuSummary OwnCpu { get; init; }

    public static Report From(LoadOptions options, CallerStatistics statistics, TimeSpan elapsed, CpuMeter cpu) => new()
    {
        Options = options,
        MeasuredSeconds = Math.Round(elapsed.TotalSeconds, 3),
        Requests = statistics.Requests,
        RequestsPerSecond = Math.Round(statistics.Requests / elapsed.TotalSeconds, 1),
        ReadRequests = statistics.Reads,
        Items = statistics.Items,
        ItemsPerSecond = Math.Round(statistics.Items / elapsed.TotalSeconds, 1),
        Misses = statistics.Misses,
        LatencyMilliseconds = LatencySummary.From(statistics.Latency),
        ErrorCount = statistics.Errors.Values.Sum(),
        Errors = statistics.Errors,
        ServerCpu = cpu.GetServerTime() is { } servers ? CpuSummary.From(servers, statistics.Requests, elapsed) : null,
        OwnCpu = CpuSummary.From(cpu.Own, statistics.Requests, elapsed),
    };
}
