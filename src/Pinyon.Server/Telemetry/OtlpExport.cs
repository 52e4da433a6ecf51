using System.Diagnostics;
using System.Globalization;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Pinyon.Observation;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Telemetry;

/// <summary>
/// Exports metrics, traces and logs to an OpenTelemetry collector over OTLP. If no collector is configured, the
/// OpenTelemetry SDK is never loaded.
/// </summary>
internal sealed partial class OtlpExport(OtlpOptions otlp, string node, ILogger logger) : IHostedService, IDisposable
{
    private const int MetricsMilliseconds = 15_000;

    /// <summary>
    /// The default timeout for one export, in milliseconds. An unresponsive collector delays the server's shutdown by
    /// this long for each of metrics, traces and logs.
    /// </summary>
    private const int TimeoutMilliseconds = 3_000;

    private MeterProvider? _metrics;
    private TracerProvider? _traces;

    public static void Add(ILoggingBuilder logging, OtlpOptions otlp, string node)
    {
        logging.Services.AddHostedService(services =>
            new OtlpExport(otlp, node, services.GetRequiredService<ILogger<OtlpExport>>()));
        logging.AddOpenTelemetry(logs =>
        {
            logs.IncludeFormattedMessage = true;
            logs.SetResourceBuilder(ResourceOf(node));
            logs.AddProcessor(_ => new BatchLogRecordExportProcessor(new OtlpLogExporter(TargetOf(otlp, "logs"))));
        });
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        var exporter = new WatchedExporter(TargetOf(otlp, "metrics"), () => LogFailed(logger, otlp.Collector));
        int interval = MillisecondsIn("OTEL_METRIC_EXPORT_INTERVAL") ?? MetricsMilliseconds;
        _metrics = Sdk.CreateMeterProviderBuilder()
            .SetResourceBuilder(ResourceOf(node))
            .AddMeter(NodeMeter.Name, "System.Runtime")
            .AddReader(new PeriodicExportingMetricReader(exporter, interval))
            .Build();
        _traces = Sdk.CreateTracerProviderBuilder()
            .SetResourceBuilder(ResourceOf(node))
            .AddSource(NodeMeter.Name, RequestTraces.Name)
            .SetSampler(new ParentBasedSampler(new RequestSampler(new TraceIdRatioBasedSampler(otlp.TraceShare))))
            .AddProcessor(new BatchActivityExportProcessor(new OtlpTraceExporter(TargetOf(otlp, "traces"))))
            .Build();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Exports the remaining metrics and traces at shutdown, while the node's counters can still be read.
    /// </summary>
    public Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        _metrics?.Dispose();
        _traces?.Dispose();
    }

    private static ResourceBuilder ResourceOf(string node) => ResourceBuilder.CreateEmpty()
        .AddService("pinyon", serviceInstanceId: node).AddTelemetrySdk().AddEnvironmentVariableDetector();

    private static OtlpExporterOptions TargetOf(OtlpOptions otlp, string signal) => new()
    {
        Endpoint = otlp.IsGrpc ? otlp.Collector : new Uri(otlp.Collector, $"v1/{signal}"),
        Protocol = otlp.IsGrpc ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf,
        TimeoutMilliseconds = MillisecondsIn("OTEL_EXPORTER_OTLP_TIMEOUT") ?? TimeoutMilliseconds,
    };

    private static int? MillisecondsIn(string variable) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out int value)
        && value > 0 ? value : null;

    [LoggerMessage(1, LogLevel.Warning,
        "Failed to export metrics to the collector {Collector}. Check the --otlp address and its protocol.")]
    private static partial void LogFailed(ILogger logger, Uri collector);

    /// <summary>
    /// Starts new traces only for client requests. Traces of background work, such as pings and lease renewals, would
    /// otherwise far outnumber them.
    /// </summary>
    private sealed class RequestSampler(Sampler share) : Sampler
    {
        public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
            samplingParameters.Kind is ActivityKind.Server
                ? share.ShouldSample(samplingParameters)
                : new SamplingResult(SamplingDecision.Drop);
    }

    /// <summary>
    /// A metric exporter that invokes a callback on the first failed export of each outage. The OpenTelemetry SDK does
    /// not report such failures itself.
    /// </summary>
    private sealed class WatchedExporter(OtlpExporterOptions target, Action failed) : OtlpMetricExporter(target)
    {
        private ExportResult _last = ExportResult.Success;

        public override ExportResult Export(in Batch<Metric> metrics)
        {
            ExportResult result = base.Export(metrics);
            if (result is ExportResult.Failure && _last is ExportResult.Success) failed();
            return _last = result;
        }
    }
}
