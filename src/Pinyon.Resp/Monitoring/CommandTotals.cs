namespace Pinyon.Resp.Monitoring;

/// <summary>The statistics of one command.</summary>
/// <param name="Buckets">Element n counts the calls that took more than 2^(n-1) and at most 2^n microseconds.</param>
/// <param name="Microseconds">The total duration of the calls.</param>
/// <param name="Failures">The number of calls whose reply was an error.</param>
/// <param name="Rejections">The number of times that the command was refused without being executed.</param>
internal sealed record CommandTotals(IReadOnlyList<long> Buckets, long Microseconds, long Failures, long Rejections)
{
    public long Calls { get; } = Buckets.Sum();

    /// <summary>Returns the limit in microseconds of each used bucket, and the number of calls up to it.</summary>
    public List<(long Microseconds, long Calls)> GetCumulativeBuckets()
    {
        List<(long Microseconds, long Calls)> cumulative = [];
        long calls = 0;
        for (int bucket = 0; bucket < Buckets.Count; bucket++)
        {
            calls += Buckets[bucket];
            if (Buckets[bucket] > 0) cumulative.Add((1L << bucket, calls));
        }

        return cumulative;
    }

    /// <summary>Returns a percentile of the durations in microseconds, rounded up to a power of two.</summary>
    public long GetPercentile(double percent) =>
        GetCumulativeBuckets().Find(bucket => bucket.Calls >= Calls * percent / 100).Microseconds;
}
