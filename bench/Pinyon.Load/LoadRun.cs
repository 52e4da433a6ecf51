using Pinyon.Load.Callers;
using Pinyon.Load.Figures;
using Pinyon.Load.Keys;
using Pinyon.Load.Options;
using Pinyon.Load.Reports;
using Pinyon.Load.Targets;
using Pinyon.Load.Values;

namespace Pinyon.Load;

/// <summary>One run of the load generator: writes all keys, warms up, measures, and creates the report.</summary>
internal sealed class LoadRun(LoadOptions options, ProgressLine progress, TimeProvider time)
{
    private const double ZipfExponent = 0.99;

    /// <summary>Runs the load.</summary>
    /// <returns>The report, or null and an error message if nothing could be measured.</returns>
    public async Task<(Report? Report, string? Error)> RunAsync(CancellationToken cancellationToken)
    {
        // 1. Connect to the servers and write every key.
        var values = new ValueText(options.ValueSize, new Random(options.Seed));
        await using ITarget target = CreateTarget(values);
        if (!options.Filled && await FillAsync(target, cancellationToken) is { } error)
        {
            return (null, $"The keys could not be written: {error}.");
        }

        // 2. Start all callers together. The requests and the CPU time of the warm-up are not counted.
        Caller[] callers = CreateCallers(target);
        var measured = MeasurementWindow.After(time, options.Warmup, options.Seconds);
        var work = Task.WhenAll(callers.Select(
            caller => Task.Run(() => caller.RunAsync(measured, cancellationToken), cancellationToken)));
        Task<CpuMeter> meter = StartCpuMeterAsync(measured.Begin, cancellationToken);
        await progress.FollowAsync(work, CreateProgressFormatter(callers));
        await work;
        TimeSpan elapsed = time.GetElapsedTime(measured.Begin);

        // 3. Merge the statistics of all callers.
        var statistics = new CallerStatistics();
        foreach (Caller caller in callers)
        {
            statistics.Add(caller.Statistics);
        }

        return (Report.From(options, statistics, elapsed, await meter), null);
    }

    private ITarget CreateTarget(ValueText values) => options switch
    {
        { Http.Count: > 0 } => new HttpTarget(options, values),
        { Members.Count: > 0 } => new NodeTarget(options, values),
        _ => new PeerTarget(options, values),
    };

    private async Task<string?> FillAsync(ITarget target, CancellationToken cancellationToken)
    {
        var filler = new Filler(options, target);
        Task<string?> work = filler.RunAsync(cancellationToken);
        await progress.FollowAsync(work, () => $"filling: {filler.Written:N0} of {filler.Total:N0} keys");
        return await work;
    }

    private Caller[] CreateCallers(ITarget target)
    {
        IKeyChooser keys = options.Distribution == KeyDistribution.Zipf
            ? new ZipfKeys(options.Keys, ZipfExponent)
            : new UniformKeys(options.Keys);
        return [.. Enumerable.Range(0, options.Callers).Select(number =>
            new Caller(
                target, new RequestSource(options, keys, target.Servers, number), CreateSchedule(number), time))];
    }

    private RequestSchedule? CreateSchedule(int caller) => options.Rate is { } rate
        ? new RequestSchedule(time, TimeSpan.FromSeconds(options.Callers / rate), TimeSpan.FromSeconds(caller / rate))
        : null;

    private async Task<CpuMeter> StartCpuMeterAsync(long begin, CancellationToken cancellationToken)
    {
        TimeSpan remaining = time.GetElapsedTime(time.GetTimestamp(), begin);
        if (remaining > TimeSpan.Zero)
        {
            await Task.Delay(remaining, time, cancellationToken);
        }

        return new CpuMeter(options.ProcessIds);
    }

    private Func<string> CreateProgressFormatter(Caller[] callers)
    {
        long began = time.GetTimestamp();
        long before = 0;
        var total = TimeSpan.FromSeconds(options.Warmup + options.Seconds);
        return () =>
        {
            TimeSpan now = time.GetElapsedTime(began);
            long finished = callers.Sum(caller => caller.Finished);
            string phase = now.TotalSeconds < options.Warmup ? "warming up" : "measuring";
            string text = $"{phase}: {now.TotalSeconds:N0} of {total.TotalSeconds:N0} s, "
                + $"{finished - before:N0} requests in the last second, "
                + $"{callers.Sum(caller => caller.Failed):N0} errors so far";
            before = finished;
            return text;
        };
    }
}
