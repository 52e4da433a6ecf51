using System.Numerics;

namespace Pinyon.Load.Figures;

/// <summary>Counts durations and returns their quantiles within <see cref="ErrorBound"/>.</summary>
/// <remarks>Not thread safe: every caller has its own histogram, and they are merged at the end.</remarks>
internal sealed class LatencyHistogram
{
    // A log-linear histogram. Durations below 128 ns have a bucket each. Above, every power of two is cut into 128
    // buckets of the same width:
    //
    //   nanoseconds    0 .. 127 | 128 .. 255 | 256 .. 511 | 512 .. 1023 | … | 2^35 .. 2^36-1 | and longer
    //   bucket width       1    |     1      |      2     |      4      | … |      2^28      |  as the last
    //
    // A bucket's value is its middle. The middle is off by half a width at most, and a width is at most 1/128 of the
    // bucket's lower end: hence the bound of 1/256. Memory is 30 KB, whatever is counted; recording is a shift and an
    // increment. The longest duration is kept exactly; all others beyond 2^36 ns (68 s) share a bucket.
    //
    // The layout is that of Gil Tene's HdrHistogram.

    /// <summary>The maximum relative error of a quantile.</summary>
    public const double ErrorBound = 1.0 / (2 << SubBits);

    private const int SubBits = 7;
    private const int RangeBits = 36;
    private const long MaxNanoseconds = (1L << RangeBits) - 1;

    private readonly long[] _counts = new long[IndexOf(MaxNanoseconds) + 1];
    private long _max;
    private Int128 _sum;

    public long Count { get; private set; }

    /// <summary>The longest duration, exactly.</summary>
    public TimeSpan Max => ToTime(_max);

    /// <summary>The arithmetic mean, exactly; zero if nothing was recorded.</summary>
    public TimeSpan Mean => Count == 0 ? TimeSpan.Zero : ToTime((long)(_sum / Count));

    public void Record(long nanoseconds)
    {
        nanoseconds = Math.Max(0, nanoseconds);
        _counts[IndexOf(Math.Min(nanoseconds, MaxNanoseconds))]++;
        _max = Math.Max(_max, nanoseconds);
        _sum += nanoseconds;
        Count++;
    }

    public void Add(LatencyHistogram other)
    {
        for (int i = 0; i < _counts.Length; i++)
        {
            _counts[i] += other._counts[i];
        }

        _max = Math.Max(_max, other._max);
        _sum += other._sum;
        Count += other.Count;
    }

    /// <summary>
    /// Returns the smallest duration in nanoseconds that at least the fraction <paramref name="fraction"/> of the
    /// recorded durations does not exceed, or 0 if the histogram is empty.
    /// </summary>
    public long Quantile(double fraction)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(fraction);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(fraction, 1);
        long rank = Math.Max(1, (long)Math.Ceiling(fraction * Count));
        if (rank >= Count)
        {
            return _max;
        }

        long seen = 0;
        int index = -1;
        while (seen < rank)
        {
            seen += _counts[++index];
        }

        return Math.Min(MiddleOf(index), _max);
    }

    /// <summary>Returns <see cref="Quantile"/> as a <see cref="TimeSpan"/>, rounded to 100 ns.</summary>
    public TimeSpan QuantileTime(double fraction) => ToTime(Quantile(fraction));

    private static int IndexOf(long value)
    {
        int shift = Math.Max(0, BitOperations.Log2((ulong)value) - SubBits);
        return (shift << SubBits) + (int)(value >> shift);
    }

    private static long MiddleOf(int index)
    {
        int shift = Math.Max(0, (index >> SubBits) - 1);
        long lower = (long)(index - (shift << SubBits)) << shift;
        return lower + ((1L << shift) >> 1);
    }

    private static TimeSpan ToTime(long nanoseconds) =>
        TimeSpan.FromTicks((nanoseconds + (TimeSpan.NanosecondsPerTick / 2)) / TimeSpan.NanosecondsPerTick);
}
