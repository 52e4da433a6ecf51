using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// Collects the time series of one instrument and writes them in the Prometheus text format. The metric has the same
/// name that OpenTelemetry's Prometheus exporter would give it.
/// </summary>
internal sealed class MetricFamily
{
    /// <summary>
    /// The maximum number of time series per instrument. A limit is needed because every combination of group,
    /// operation and result is a series.
    /// </summary>
    private const int MaxSeries = 2000;

    private readonly ConcurrentDictionary<Tag[], MetricSeries> _series = new(new TagsComparer());
    private readonly OrderedLock _seriesLock = new();
    private readonly Instrument _instrument;
    private readonly string _type;
    private readonly string _name;
    private readonly double[]? _bucketBounds;
    private int _seriesCount;

    public MetricFamily(Instrument instrument)
    {
        _instrument = instrument;
        Type kind = instrument.GetType().GetGenericTypeDefinition();
        _type = GetPrometheusType(kind);
        string unit = instrument.Unit switch { "s" => "_seconds", "By" => "_bytes", _ => "" };
        _name = instrument.Name.Replace('.', '_');
        if (!_name.EndsWith(unit, StringComparison.Ordinal)) _name += unit;
        if (_type is "counter") _name += "_total";
        if (_type is not "histogram") return;
        _bucketBounds = [.. (instrument as Histogram<double>)?.Advice?.HistogramBucketBoundaries ?? []];
    }

    /// <summary>
    /// Records a measurement in the time series that <paramref name="tags"/> identifies. Allocates only for the first
    /// measurement of a series.
    /// </summary>
    public void Add(double value, ReadOnlySpan<Tag> tags)
    {
        _series.GetAlternateLookup<ReadOnlySpan<Tag>>().TryGetValue(tags, out MetricSeries? series);
        (series ?? TryAddSeries(tags))?.Add(value);
    }

    /// <summary>
    /// Appends all time series to <paramref name="text"/>. If <see cref="MaxSeries"/> has been reached, also removes
    /// the series that have not changed since the previous scrape.
    /// </summary>
    public void WriteTo(StringBuilder text)
    {
        text.Append($"# HELP {_name} {_instrument.Description}\n# TYPE {_name} {_type}\n");
        bool isFull = _seriesCount >= MaxSeries;
        foreach ((Tag[] tags, MetricSeries series) in _series)
        {
            bool hasChanged = series.WriteTo(text, _name);

            // Remove the series of an observable instrument after each scrape: the instrument reports its total every
            // time, and totals must not be added up. At the series limit, also remove idle series.
            if (_instrument.IsObservable || (isFull && !hasChanged)) Remove(tags);
        }
    }

    private static string GetPrometheusType(Type instrumentType)
    {
        if (instrumentType == typeof(Histogram<>)) return "histogram";
        bool isCounter = instrumentType == typeof(Counter<>) || instrumentType == typeof(ObservableCounter<>);
        return isCounter ? "counter" : "gauge";
    }

    private MetricSeries? TryAddSeries(ReadOnlySpan<Tag> tags)
    {
        using (_seriesLock.Enter())
        {
            if (_seriesCount >= MaxSeries) return null;
            Tag[] key = [.. tags];
            if (_series.TryAdd(key, new MetricSeries(key, _bucketBounds))) _seriesCount++;
            return _series[key];
        }
    }

    private void Remove(Tag[] tags)
    {
        using (_seriesLock.Enter())
        {
            if (_series.TryRemove(tags, out _)) _seriesCount--;
        }
    }

    /// <summary>
    /// Compares label sets element by element. Also accepts a span, so that a lookup does not allocate.
    /// </summary>
    private sealed class TagsComparer : IEqualityComparer<Tag[]>, IAlternateEqualityComparer<ReadOnlySpan<Tag>, Tag[]>
    {
        public Tag[] Create(ReadOnlySpan<Tag> alternate) => [.. alternate];

        public bool Equals(Tag[]? x, Tag[]? y) => Equals(x.AsSpan(), y!);

        public bool Equals(ReadOnlySpan<Tag> alternate, Tag[] other)
        {
            if (alternate.Length != other.Length) return false;
            for (int i = 0; i < other.Length; i++)
            {
                if (alternate[i].Key != other[i].Key || !Equals(alternate[i].Value, other[i].Value)) return false;
            }

            return true;
        }

        public int GetHashCode(Tag[] obj) => GetHashCode(obj.AsSpan());

        public int GetHashCode(ReadOnlySpan<Tag> alternate)
        {
            HashCode hash = default;
            foreach (Tag tag in alternate) hash.Add(tag.Value);
            return hash.ToHashCode();
        }
    }
}
