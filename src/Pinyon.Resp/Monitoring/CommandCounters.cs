using System.Numerics;

namespace Pinyon.Resp.Monitoring;

/// <summary>Counts the calls of one command by duration. Recording takes no lock and allocates nothing.</summary>
/// <remarks>Each processor adds to its own stripe of counters, and a reader sums the stripes.</remarks>
internal sealed class CommandCounters
{
    /// <summary>The number of duration buckets. The last one, for about a minute, also counts longer calls.</summary>
    private const int BucketCount = 27;

    // The positions of the other counters in a stripe, after the buckets.
    private const int Nanoseconds = BucketCount;
    private const int Failures = BucketCount + 1;
    private const int Rejections = BucketCount + 2;

    /// <summary>The length of a stripe, with padding that keeps two stripes off the same cache line.</summary>
    private const int StripeLength = 40;

    private static readonly int StripeCount =
        (int)BitOperations.RoundUpToPowerOf2((uint)Math.Min(Environment.ProcessorCount, 8));

    private readonly long[] _cells = new long[StripeCount * StripeLength];

    private static int CurrentStripe => (Thread.GetCurrentProcessorId() & (StripeCount - 1)) * StripeLength;

    public void RecordCalls(int count, long nanoseconds, bool isError)
    {
        int stripe = CurrentStripe;
        int bucket = nanoseconds <= 1000 ? 0 : BitOperations.Log2((ulong)(nanoseconds - 1) / 1000) + 1;
        Interlocked.Add(ref _cells[stripe + Math.Min(bucket, BucketCount - 1)], count);
        Interlocked.Add(ref _cells[stripe + Nanoseconds], count * nanoseconds);
        if (isError) Interlocked.Add(ref _cells[stripe + Failures], count);
    }

    public void RecordRejection() => Interlocked.Increment(ref _cells[CurrentStripe + Rejections]);

    public CommandTotals Read() => new(
        [.. Enumerable.Range(0, BucketCount).Select(Sum)], Sum(Nanoseconds) / 1000, Sum(Failures), Sum(Rejections));

    private long Sum(int position)
    {
        long sum = 0;
        for (int i = position; i < _cells.Length; i += StripeLength) sum += Interlocked.Read(ref _cells[i]);
        return sum;
    }
}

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
