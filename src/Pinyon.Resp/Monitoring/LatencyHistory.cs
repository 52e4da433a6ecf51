using System.Collections.Concurrent;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Monitoring;

/// <summary>Records in which seconds commands took longer than a threshold, for the LATENCY command.</summary>
internal sealed class LatencyHistory(TimeProvider time)
{
    private readonly ConcurrentDictionary<string, LatencyEvent> _events = new(StringComparer.Ordinal);

    /// <summary>The duration from which a command is recorded. The default, 0, turns recording off.</summary>
    public long ThresholdMilliseconds { get; set; }

    /// <summary>A snapshot of the events that have samples, ordered by name.</summary>
    public IReadOnlyList<LatencyEvent> Events => [.. _events.Values.OrderBy(each => each.Name, StringComparer.Ordinal)];

    public void Record(Command command, long milliseconds)
    {
        if (ThresholdMilliseconds == 0 || milliseconds < ThresholdMilliseconds) return;
        _events.AddOrUpdate(
            command.Has(CommandFlags.Fast) ? "fast-command" : "command",
            static (name, sample) => new LatencyEvent(name, [sample], sample.Milliseconds),
            static (_, known, sample) => known.Add(sample),
            new LatencySample(time.GetUtcNow().ToUnixTimeSeconds(), milliseconds));
    }

    /// <summary>Removes the samples of an event, and returns whether it had any.</summary>
    public bool Remove(string name) => _events.TryRemove(name, out _);
}
