using System.Text.Json.Serialization;

namespace Pinyon.Cli.Dumps;

/// <summary>The JSON that <c>pinyon dump</c> and <c>pinyon load</c> print, and the cursor of a page.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(DumpSummary))]
[JsonSerializable(typeof(LoadSummary))]
[JsonSerializable(typeof(PageCursor))]
internal sealed partial class DumpJsonContext : JsonSerializerContext;
