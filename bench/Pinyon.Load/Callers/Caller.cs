using Pinyon.Load.Figures;
using Pinyon.Load.Targets;

namespace Pinyon.Load.Callers;

/// <summary>
/// One of many concurrent callers. Each sends a request and waits for the response before it sends the next.
/// </summary>
/// <param name="target">The servers under load.</param>
/// <param name="source">Generates the requests.</param>
/// <param name="schedule">The schedule of the requests, or null to send each request as soon as possible.</param>
/// <param name="time">The clock that measures latency.</param>
internal sealed class Caller(ITarget target, RequestSource source, RequestSchedule? schedule, TimeProvider time)
{
    private long _finished;
    private long _failed;

    /// <summary>The statistics of this caller. Read them only after <see cref="RunAsync"/> has completed.</summary>
    public CallerStatistics Statistics { get; } = new();

    /// <summary>The number of completed requests, including those of the warm-up.</summary>
    public long Finished => Volatile.Read(ref _finished);

    public long Failed => Volatile.Read(ref _failed);

    /// <summary>Sends requests until the measurement window closes, then waits for the last response.</summary>
    public async Task RunAsync(MeasurementWindow window, CancellationToken cancellationToken)
    {
        var request = new LoadRequest();
        while (true)
        {
            source.Next(request);
            long start = schedule is null ? time.GetTimestamp() : await schedule.NextAsync(cancellationToken);
            if (start >= window.End)
            {
                return;
            }

            Outcome outcome = await target.SendAsync(request, cancellationToken);
            TimeSpan latency = time.GetElapsedTime(start);
            Count(outcome);
            if (start >= window.Begin || IsCountedWarmupFailure(outcome, window))
            {
                Statistics.Record(request, outcome, latency.Ticks * TimeSpan.NanosecondsPerTick);
            }
        }
    }

    private void Count(in Outcome outcome)
    {
        Volatile.Write(ref _finished, _finished + 1);
        if (outcome.Error is not null)
        {
            Volatile.Write(ref _failed, _failed + 1);
        }
    }

    // Two kinds of failure count even if the request started during the warm-up: a wrong value, and a failure that
    // occurs inside the measurement window.
    private bool IsCountedWarmupFailure(in Outcome outcome, MeasurementWindow window) =>
        outcome.Error == Outcome.WrongValue || (outcome.Error is not null && time.GetTimestamp() >= window.Begin);
}
