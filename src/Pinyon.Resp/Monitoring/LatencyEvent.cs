using System.Collections.Immutable;

namespace Pinyon.Resp.Monitoring;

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
