using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>JSON of the statistics as <see cref="ReportJson"/>, with a line for each value.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(StatisticsReport))]
internal sealed partial class StatisticsJson : JsonSerializerContext;
