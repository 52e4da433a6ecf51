using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.AspNetCore.Http;
using Pinyon.Observation;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>Answers scrapes with Pinyon's instruments. It listens from the first scrape on, so a node that is never
/// scraped times no request (docs/decisions/0027-metrics-on-demand.md).</summary>
/// <param name="meters">The application's meters; those of other hosts in the process are left out.</param>
/// <param name="time">Limits how long an answer is sent.</param>
/// <param name="stopped">Ends the listener.</param>
internal sealed class MetricsPage(IMeterFactory meters, TimeProvider time, CancellationToken stopped)
{
    private readonly Lock _scraping = new();
    private readonly ConcurrentDictionary<string, MetricFamily> _families = new(StringComparer.Ordinal);
    private readonly ReportPlaces _places = new(time);
    private MeterListener? _listener;

    public Task AnswerAsync(HttpContext context) =>
        _places.SendAsync(context, "text/plain; version=0.0.4; charset=utf-8", Scrape);

    private string Scrape()
    {
        var text = new StringBuilder();
        lock (_scraping)
        {
            (_listener ??= Listen()).RecordObservableInstruments();
            foreach (var family in _families.OrderBy(each => each.Key, StringComparer.Ordinal))
            {
                family.Value.WriteTo(text);
            }
        }

        return text.ToString();
    }

    private MeterListener Listen()
    {
        var listener = new MeterListener { InstrumentPublished = Follow };
        listener.SetMeasurementEventCallback<int>((_, value, tags, to) => ((MetricFamily)to!).Add(value, tags));
        listener.SetMeasurementEventCallback<long>((_, value, tags, to) => ((MetricFamily)to!).Add(value, tags));
        listener.SetMeasurementEventCallback<double>((_, value, tags, to) => ((MetricFamily)to!).Add(value, tags));
        listener.Start();
        stopped.Register(listener.Dispose);
        return listener;
    }

    private void Follow(Instrument instrument, MeterListener listener)
    {
        if (instrument.Meter.Scope != meters || instrument.Meter.Name.Split('.')[0] != NodeMeter.Name) return;
        listener.EnableMeasurementEvents(instrument, _families.GetOrAdd(instrument.Name, new MetricFamily(instrument)));
    }
}
