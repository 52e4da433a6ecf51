using System.Diagnostics;
using System.Globalization;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Pinyon.FrontEnds;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Telemetry;

/// <summary>
/// Exports metrics, traces and logs to an OpenTelemetry collector over OTLP. If no collector is configured, the
/// OpenTelemetry SDK is never loaded.
/// </summary>
internal sealed partial class OtlpExportService(OtlpOptions otlp, string nodeName, ILogger logger)
    : IHostedService, IDisposable
{
    private const int MetricsIntervalMilliseconds = 15_000;

    /// <summary>
    /// The default timeout for one export, in milliseconds. An unresponsive collector delays the server's shutdown by
    /// this long for each of metrics, traces and logs.
    /// </summary>
    private const int TimeoutMilliseconds = 3_000;

    private MeterProvider? _metrics;
    private TracerProvider? _traces;

    public static void Add(ILoggingBuilder logging, OtlpOptions otlp, string nodeName)
    {
        logging.Services.AddHostedService(services =>
            new OtlpExportService(otlp, nodeName, services.GetRequiredService<ILogger<OtlpExportService>>()));
        logging.AddOpenTelemetry(logs =>
        {
            logs.IncludeFormattedMessage = true;
            logs.SetResourceBuilder(CreateResource(nodeName));
            logs.AddProcessor(
                _ => new BatchLogRecordExportProcessor(new OtlpLogExporter(CreateExporterOptions(otlp, "logs"))));
        });
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        // Log the collector without its path, in which some services expect an API key.
        string collector = $"{otlp.Collector.GetLeftPart(UriPartial.Authority)}/";
        var exporter = new FailureReportingExporter(
            CreateExporterOptions(otlp, "metrics"), () => LogFailed(logger, collector));
        int interval = ReadEnvironmentMilliseconds("OTEL_METRIC_EXPORT_INTERVAL") ?? MetricsIntervalMilliseconds;
        _metrics = Sdk.CreateMeterProviderBuilder()
            .SetResourceBuilder(CreateResource(nodeName))
            .AddMeter(NodeApi.MeterName, "System.Runtime")
            .AddReader(new PeriodicExportingMetricReader(exporter, interval))
            .Build();
        _traces = Sdk.CreateTracerProviderBuilder()
            .SetResourceBuilder(CreateResource(nodeName))
            .AddSource(NodeApi.MeterName, RequestTracing.SourceName)
            .SetSampler(new ParentBasedSampler(new RequestSampler(new TraceIdRatioBasedSampler(otlp.TraceSampleRatio))))
            .AddProcessor(
                new BatchActivityExportProcessor(new OtlpTraceExporter(CreateExporterOptions(otlp, "traces"))))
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

    private static ResourceBuilder CreateResource(string nodeName) => ResourceBuilder.CreateEmpty()
        .AddService("pinyon", serviceInstanceId: nodeName).AddTelemetrySdk().AddEnvironmentVariableDetector();

    private static OtlpExporterOptions CreateExporterOptions(OtlpOptions otlp, string signal) => new()
    {
        Endpoint = otlp.IsGrpc ? otlp.Collector : new Uri(otlp.Collector, $"v1/{signal}"),
        Protocol = otlp.IsGrpc ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf,
        TimeoutMilliseconds = ReadEnvironmentMilliseconds("OTEL_EXPORTER_OTLP_TIMEOUT") ?? TimeoutMilliseconds,
    };

    private static int? ReadEnvironmentMilliseconds(string variable) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out int value)
        && value > 0 ? value : null;

    [LoggerMessage(1, LogLevel.Warning,
        "Failed to export metrics to the collector {Collector}. Check that the collector is running, and that --otlp "
        + "and --otlp-protocol match its address and protocol.")]
    private static partial void LogFailed(ILogger logger, string collector);

    /// <summary>
    /// Starts new traces only for client requests. Traces of background work, such as pings and lease renewals, would
    /// otherwise far outnumber them.
    /// </summary>
    private sealed class RequestSampler(Sampler ratioSampler) : Sampler
    {
        public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
            samplingParameters.Kind is ActivityKind.Server
                ? ratioSampler.ShouldSample(samplingParameters)
                : new SamplingResult(SamplingDecision.Drop);
    }

    /// <summary>
    /// A metric exporter that invokes a callback on the first failed export of each outage. The OpenTelemetry SDK does
    /// not report such failures itself.
    /// </summary>
    private sealed class FailureReportingExporter(OtlpExporterOptions options, Action onFailure)
        : OtlpMetricExporter(options)
    {
        private ExportResult _lastResult = ExportResult.Success;

        public override ExportResult Export(in Batch<Metric> metrics)
        {
            ExportResult result = base.Export(metrics);
            if (result is ExportResult.Failure && _lastResult is ExportResult.Success) onFailure();
            return _lastResult = result;
        }
    }
}
