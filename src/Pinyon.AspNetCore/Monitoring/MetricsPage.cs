using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.AspNetCore.Http;
using Pinyon.Observation;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// The HTTP endpoint that serves Pinyon's metrics to Prometheus. It starts listening to the instruments at the first
/// scrape, so a node that is never scraped does not pay for timing its requests (see decision 27).
/// </summary>
/// <param name="meters">
/// The application's meter factory. Meters that other hosts in the same process created are not exported.
/// </param>
/// <param name="time">The clock for the timeout on sending a response.</param>
/// <param name="stopped">Cancelled when the application has stopped, which disposes the meter listener.</param>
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
