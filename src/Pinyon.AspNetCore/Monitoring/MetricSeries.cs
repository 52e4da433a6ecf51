using System.Text;
using static System.Globalization.CultureInfo;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// One Prometheus time series. Accumulates the sum of all measurements that have the same labels and, for a histogram,
/// the count per bucket.
/// </summary>
/// <param name="tags">The labels that identify the series.</param>
/// <param name="bucketBounds">
/// The upper bounds of the histogram buckets in ascending order, or null if the instrument is not a histogram.
/// </param>
internal sealed class MetricSeries(KeyValuePair<string, object?>[] tags, double[]? bucketBounds)
{
    private readonly string _labels = string.Join(',', tags.Select(FormatLabel));
    private readonly long[] _bucketCounts = new long[(bucketBounds?.Length ?? 0) + 1];
    private double _sum;
    private long _countAtLastScrape;

    public void Add(double value)
    {
        int bucket = 0;
        while (bucket < bucketBounds?.Length && value > bucketBounds[bucket]) bucket++;
        Interlocked.Increment(ref _bucketCounts[bucket]);
        double sum;
        do sum = _sum;
        while (!Interlocked.CompareExchange(ref _sum, sum + value, sum).Equals(sum));
    }

    /// <summary>Appends this series to <paramref name="text"/> in the Prometheus text format.</summary>
    /// <returns>True if a measurement was recorded since the previous call.</returns>
    public bool WriteTo(StringBuilder text, string name)
    {
        if (bucketBounds is null) text.Append(InvariantCulture, $"{name}{{{_labels}}} {_sum}\n");
        else WriteHistogram(text, name, bucketBounds);
        long before = _countAtLastScrape;
        _countAtLastScrape = _bucketCounts.Sum();
        return _countAtLastScrape > before;
    }

    private void WriteHistogram(StringBuilder text, string name, double[] upperBounds)
    {
        long count = 0;
        string comma = _labels.Length > 0 ? "," : "";
        for (int i = 0; i < _bucketCounts.Length; i++)
        {
            count += Volatile.Read(ref _bucketCounts[i]);
            string bound = i < upperBounds.Length ? upperBounds[i].ToString("g", InvariantCulture) : "+Inf";
            text.Append(InvariantCulture, $"{name}_bucket{{{_labels}{comma}le=\"{bound}\"}} {count}\n");
        }

        text.Append(InvariantCulture, $"{name}_sum{{{_labels}}} {_sum}\n{name}_count{{{_labels}}} {count}\n");
    }

    private static string FormatLabel(KeyValuePair<string, object?> tag)
    {
        var value = new StringBuilder(Convert.ToString(tag.Value, InvariantCulture));
        value.Replace(@"\", @"\\").Replace("\"", "\\\"").Replace("\n", @"\n");
        return $"{tag.Key.Replace('.', '_')}=\"{value}\"";
    }
}
