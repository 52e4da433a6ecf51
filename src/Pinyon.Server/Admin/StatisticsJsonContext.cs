using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>
/// The source-generated JSON serializer context for the <c>/statz</c> response. Writes camelCase names, and indents the
/// output so that each counter is on its own line.
/// </summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(StatisticsReport))]
internal sealed partial class StatisticsJsonContext : JsonSerializerContext;
