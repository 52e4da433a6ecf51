using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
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

/// <summary>The recorded delays of one kind of command.</summary>
/// <param name="Name">The name of the kind: <c>fast-command</c> or <c>command</c>.</param>
/// <param name="Samples">The most recent samples, oldest first. There is at least one.</param>
/// <param name="MaxMilliseconds">The longest duration, including samples that are no longer retained.</param>
internal sealed record LatencyEvent(string Name, ImmutableList<LatencySample> Samples, long MaxMilliseconds)
{
    /// <summary>The number of samples that are retained.</summary>
    public const int MaxSamples = 160;

    /// <summary>Returns the event with one more sample. Of two samples in one second, the longer is retained.</summary>
    public LatencyEvent Add(LatencySample sample)
    {
        LatencySample last = Samples[^1];
        bool isSameSecond = last.UnixSeconds == sample.UnixSeconds;
        if (isSameSecond && last.Milliseconds >= sample.Milliseconds) return this;

        ImmutableList<LatencySample> samples =
            isSameSecond ? Samples.SetItem(Samples.Count - 1, sample) : Samples.Add(sample);
        if (samples.Count > MaxSamples) samples = samples.RemoveAt(0);
        return new LatencyEvent(Name, samples, Math.Max(MaxMilliseconds, sample.Milliseconds));
    }
}

/// <summary>The longest duration of a command that completed in one second.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LatencySample(long UnixSeconds, long Milliseconds);
