using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>The source-generated JSON serializer context for the <c>/healthz</c> response.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(HealthReport))]
internal sealed partial class ReportJsonContext : JsonSerializerContext;
