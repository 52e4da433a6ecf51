using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.AspNetCore.Http;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// The HTTP endpoint that serves Pinyon's metrics to Prometheus. It starts listening to the instruments at the first
/// scrape, so a node that is never scraped does not pay for timing its requests. OpenTelemetry's Prometheus exporter
/// measures from startup, and had only prerelease versions when we decided against it.
/// </summary>
/// <param name="meters">
/// The application's meter factory. Meters that other hosts in the same process created are not exported.
/// </param>
/// <param name="time">The clock for the timeout on sending a response.</param>
/// <param name="stopped">Cancelled when the application has stopped, which disposes the meter listener.</param>
internal sealed class PrometheusEndpoint(IMeterFactory meters, TimeProvider time, CancellationToken stopped)
{
    private readonly OrderedLock _scrapeLock = new(LockRank.MetricsScrape);
    private readonly ConcurrentDictionary<string, MetricFamily> _families = new(StringComparer.Ordinal);
    private readonly ReportLimiter _limiter = new(time);
    private MeterListener? _listener;

    public Task HandleAsync(HttpContext context) =>
        _limiter.SendAsync(context, "text/plain; version=0.0.4; charset=utf-8", Scrape);

    private string Scrape()
    {
        var text = new StringBuilder();
        using (_scrapeLock.Enter())
        {
            (_listener ??= StartListener()).RecordObservableInstruments();
            foreach (var family in _families.OrderBy(each => each.Key, StringComparer.Ordinal))
            {
                family.Value.WriteTo(text);
            }
        }

        return text.ToString();
    }

    private MeterListener StartListener()
    {
        var listener = new MeterListener { InstrumentPublished = OnInstrumentPublished };
        listener.SetMeasurementEventCallback<int>((_, value, tags, family) => ((MetricFamily)family!).Add(value, tags));
        listener.SetMeasurementEventCallback<long>(
            (_, value, tags, family) => ((MetricFamily)family!).Add(value, tags));
        listener.SetMeasurementEventCallback<double>(
            (_, value, tags, family) => ((MetricFamily)family!).Add(value, tags));
        listener.Start();
        stopped.Register(listener.Dispose);
        return listener;
    }

    private void OnInstrumentPublished(Instrument instrument, MeterListener listener)
    {
        if (instrument.Meter.Scope != meters || instrument.Meter.Name.Split('.')[0] != NodeApi.MeterName) return;
        listener.EnableMeasurementEvents(instrument, _families.GetOrAdd(instrument.Name, new MetricFamily(instrument)));
    }
}
