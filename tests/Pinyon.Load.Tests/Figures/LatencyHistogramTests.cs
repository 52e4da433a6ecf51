using Pinyon.Load.Figures;

namespace Pinyon.Load.Tests.Figures;

public sealed class LatencyHistogramTests
{
    private const int Seed = 20261120;
    private const long MaxTrackedDuration = (1L << 36) - 1;

    private static readonly double[] Shares = [0, 0.001, 0.1, 0.5, 0.9, 0.99, 0.999, 1];

    [Theory]
    [InlineData(1, 100)]
    [InlineData(2, 10_000)]
    [InlineData(1000, 10_000)]
    [InlineData(100_000, 10_000_000)]
    [InlineData(1_000_000, MaxTrackedDuration)]
    public void Quantiles_of_random_durations_are_within_the_error_bound(int count, long longest)
    {
        // Log-uniform, so that there are as many short durations as long ones.
        var random = new Random(Seed);
        long[] durations = [.. Enumerable.Range(0, count)
            .Select(_ => (long)Math.Exp(random.NextDouble() * Math.Log(longest)))];
        LatencyHistogram histogram = HistogramOf(durations);
        Array.Sort(durations);

        foreach (double share in Shares)
        {
            long exact = durations[Math.Max(1, (int)Math.Ceiling(share * count)) - 1];
            ErrorOf(histogram.Quantile(share), exact)
                .ShouldBeLessThanOrEqualTo(LatencyHistogram.ErrorBound, $"share {share}, seed {Seed}");
        }
    }

    [Fact]
    public void Quantiles_near_every_power_of_two_are_within_the_error_bound()
    {
        long[] edges = [.. Enumerable.Range(1, 35)
            .SelectMany(bit => new[] { (1L << bit) - 1, 1L << bit, (1L << bit) + 1 })];
        foreach (long edge in edges)
        {
            // The median of the two is the smaller value, so the result comes from its bucket and not from the exact
            // maximum.
            LatencyHistogram histogram = HistogramOf([edge, MaxTrackedDuration]);
            ErrorOf(histogram.Quantile(0.5), edge).ShouldBeLessThanOrEqualTo(LatencyHistogram.ErrorBound, $"{edge} ns");
        }
    }

    [Fact]
    public void Quantiles_of_small_durations_are_exact()
    {
        for (long duration = 0; duration < 256; duration++)
        {
            HistogramOf([duration, MaxTrackedDuration]).Quantile(0.5).ShouldBe(duration);
        }
    }

    [Fact]
    public void The_quantile_of_an_empty_histogram_is_zero() => new LatencyHistogram().Quantile(0.5).ShouldBe(0);

    [Theory]
    [InlineData(-0.1)]
    [InlineData(1.1)]
    [InlineData(double.NaN)]
    public void Requesting_a_quantile_out_of_range_throws(double share) =>
        Should.Throw<ArgumentOutOfRangeException>(() => new LatencyHistogram().Quantile(share));

    [Fact]
    public void A_duration_above_the_range_is_clamped_but_the_maximum_stays_exact()
    {
        LatencyHistogram histogram =
            HistogramOf([long.MaxValue / 1000, MaxTrackedDuration * 2, MaxTrackedDuration * 4]);

        histogram.Count.ShouldBe(3);
        histogram.Max.Ticks.ShouldBe(((long.MaxValue / 1000) + 50) / 100);
        ErrorOf(histogram.Quantile(0.5), MaxTrackedDuration).ShouldBeLessThanOrEqualTo(LatencyHistogram.ErrorBound);
    }

    [Fact]
    public void The_mean_of_the_recorded_durations_is_exact() =>
        HistogramOf([100, 200, 900]).Mean.ShouldBe(TimeSpan.FromTicks(4));

    [Fact]
    public void Merged_histograms_equal_one_histogram_of_all_durations()
    {
        var random = new Random(Seed);
        long[][] callers = [.. Enumerable.Range(0, 8)
            .Select(caller => Enumerable.Range(0, 100 * caller)
                .Select(_ => random.NextInt64(1L << (4 * caller))).ToArray())];
        var merged = new LatencyHistogram();
        foreach (long[] caller in callers)
        {
            merged.Add(HistogramOf(caller));
        }

        LatencyHistogram all = HistogramOf([.. callers.SelectMany(caller => caller)]);
        merged.Count.ShouldBe(all.Count);
        merged.Max.ShouldBe(all.Max);
        merged.Mean.ShouldBe(all.Mean);
        Shares.Select(merged.Quantile).ShouldBe(Shares.Select(all.Quantile));
    }

    private static double ErrorOf(long told, long exact) => Math.Abs(told - exact) / (double)exact;

    private static LatencyHistogram HistogramOf(params IEnumerable<long> durations)
    {
        var histogram = new LatencyHistogram();
        foreach (long duration in durations)
        {
            histogram.Record(duration);
        }

        return histogram;
    }
}
