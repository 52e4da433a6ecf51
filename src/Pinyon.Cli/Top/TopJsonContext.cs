using System.Text.Json.Serialization;

namespace Pinyon.Cli.Top;

/// <summary>The source-generated JSON serializer context for the output of <c>pinyon top --json</c>.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(TopSample))]
internal sealed partial class TopJsonContext : JsonSerializerContext;
