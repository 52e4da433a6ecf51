using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>The JSON response of <c>/healthz</c>. Properties that are null are omitted.</summary>
/// <param name="Status">
/// <c>waiting</c>, <c>joining</c>, <c>ready</c>, <c>cut_off</c>, <c>draining</c> or <c>separated</c>, as in
/// <c>/healthz/ready</c>.
/// </param>
/// <param name="Name">The name of this node.</param>
/// <param name="Members">The number of members in the cluster.</param>
/// <param name="Ring">
/// The ring checksum as 16 hexadecimal digits. Members that agree on the slot assignment report the same checksum.
/// </param>
/// <param name="Problem">
/// A message that describes a degraded state that an operator should investigate, or null if there is none.
/// </param>
internal sealed record HealthReport(
    string Status,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Name = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Members = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Ring = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Problem = null);

/// <summary>The source-generated JSON serializer context for the <c>/healthz</c> response.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(HealthReport))]
internal sealed partial class ReportJsonContext : JsonSerializerContext;
