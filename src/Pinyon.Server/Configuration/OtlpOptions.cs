using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration;

/// <summary>The settings for exporting telemetry to an OpenTelemetry collector.</summary>
/// <param name="Collector">The collector's URL, with a trailing slash.</param>
/// <param name="IsGrpc">True for the gRPC protocol, false for HTTP.</param>
/// <param name="TraceSampleRatio">The fraction of requests that start a trace, from 0 to 1.</param>
internal sealed record OtlpOptions(Uri Collector, bool IsGrpc, double TraceSampleRatio)
{
    private const string HeadersVariable = "OTEL_EXPORTER_OTLP_HEADERS";

    /// <summary>
    /// Reads the telemetry export settings from the flags, with the standard <c>OTEL_EXPORTER_OTLP_*</c> environment
    /// variables as defaults. Returns null if no collector is configured.
    /// </summary>
    public static OtlpOptions? Read(
        SettingSources settings, IReadOnlyDictionary<string, string> environment, List<string> errors)
    {
        DefaultToVariable("--otlp", "OTEL_EXPORTER_OTLP_ENDPOINT");
        bool hasCollector = settings.TryRead("--otlp", ParseCollector, out Uri collector);
        if (hasCollector) DefaultToVariable("--otlp-protocol", "OTEL_EXPORTER_OTLP_PROTOCOL");
        string? protocol = settings.Read("--otlp-protocol", text => ValueParsers.OneOf(text, "http/protobuf", "grpc"));
        double ratio = settings.Read("--trace-sample-ratio", ValueParsers.Number);
        if (hasCollector && !AreValidHeaders(environment.GetValueOrDefault(HeadersVariable, "")))
        {
            // Do not quote the value, which usually contains an API key.
            errors.Add($"The environment variable {HeadersVariable} takes a comma-separated list of NAME=VALUE.");
        }

        return hasCollector ? new OtlpOptions(collector, protocol is "grpc", ratio) : null;

        void DefaultToVariable(string flag, string name) =>
            settings.SetDefault(flag, environment.GetValueOrDefault(name), name);
    }

    private static bool AreValidHeaders(string text) =>
        Uri.UnescapeDataString(text).Split(',', StringSplitOptions.RemoveEmptyEntries).All(pair => pair.Contains('='));

    private static Parsed<Uri> ParseCollector(string text)
    {
        bool isValid = Uri.TryCreate($"{text.TrimEnd('/')}/", UriKind.Absolute, out Uri? url)
            && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" };
        return ValueParsers.Check(text, isValid, url!, "an address such as http://collector:4318");
    }
}
