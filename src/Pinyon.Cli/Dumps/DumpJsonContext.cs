using System.Text.Json.Serialization;

namespace Pinyon.Cli.Dumps;

/// <summary>The JSON that <c>pinyon dump</c> and <c>pinyon load</c> print.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(DumpSummary))]
[JsonSerializable(typeof(LoadSummary))]
internal sealed partial class DumpJsonContext : JsonSerializerContext;
