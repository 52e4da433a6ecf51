using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary>The OpenTelemetry collector of a node.</summary>
/// <param name="Collector">Its address, which ends with a slash.</param>
/// <param name="IsGrpc">Whether it speaks gRPC, not HTTP.</param>
/// <param name="TraceShare">The share of requests that begin a trace, 0 to 1.</param>
internal sealed record OtlpOptions(Uri Collector, bool IsGrpc, double TraceShare)
{
    /// <returns>Null if there is no collector.</returns>
    public static OtlpOptions? Read(SettingReader settings, IReadOnlyDictionary<string, string> environment)
    {
        Reading<Uri> collector = ReadOr(Settings.Otlp, "OTEL_EXPORTER_OTLP_ENDPOINT");
        Reading<bool> isGrpc = collector.IsGood
            ? ReadOr(Settings.OtlpProtocol, "OTEL_EXPORTER_OTLP_PROTOCOL")
            : settings.Read(Settings.OtlpProtocol);
        double share = settings.Read(Settings.TraceShare).Value;
        return collector.IsGood ? new OtlpOptions(collector.Value, isGrpc.Value, share) : null;

        Reading<T> ReadOr<T>(Setting<T> setting, string variable) =>
            settings.Read(setting, environment.GetValueOrDefault(variable) is [_, ..] text ? text : null, variable);
    }
}
