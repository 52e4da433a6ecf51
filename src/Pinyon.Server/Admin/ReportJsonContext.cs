using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>
/// The source-generated JSON serializer context for the <c>/healthz</c> and <c>/explainz</c> responses. Writes compact
/// JSON with camelCase names.
/// </summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(HealthReport))]
[JsonSerializable(typeof(ExplainReport))]
internal sealed partial class ReportJsonContext : JsonSerializerContext;
