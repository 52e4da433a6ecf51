namespace Pinyon.Analysis;

/// <summary>Counts durations from 1 µs to four minutes, with an error of at most 9 %. Not thread-safe.</summary>
internal sealed class DurationHistogram
{
    private const int BucketsPerDoubling = 4;

    private readonly long[] _counts = new long[28 * BucketsPerDoubling];

    /// <summary>The counts by bucket, without the empty buckets at the end.</summary>
    public long[] Counts => [.. _counts.AsSpan().TrimEnd(0)];

    public static DurationHistogram Sum(IEnumerable<long[]> parts)
    {
        var sum = new DurationHistogram();
        foreach (long[] part in parts)
        {
            for (int i = 0; i < Math.Min(part.Length, sum._counts.Length); i++) sum._counts[i] += part[i];
        }

        return sum;
    }

    public void Add(TimeSpan duration, long weight)
    {
        int bucket = (int)Math.Round(Math.Log2(Math.Max(duration.TotalMicroseconds, 1)) * BucketsPerDoubling);
        _counts[Math.Min(bucket, _counts.Length - 1)] += weight;
    }

    /// <summary>Returns the percentiles, or null if the histogram is empty.</summary>
    public Latency? Summarize()
    {
        long total = _counts.Sum();
        return total == 0 ? null : new Latency { Count = total, P50Ms = Percentile(0.5), P99Ms = Percentile(0.99) };

        double Percentile(double fraction)
        {
            int bucket = 0;
            for (long below = _counts[0]; below < total * fraction; below += _counts[bucket]) bucket++;
            return Math.Round(Math.Pow(2, (double)bucket / BucketsPerDoubling) / 1000, 3);
        }
    }
}
