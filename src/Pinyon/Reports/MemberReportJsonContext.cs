using System.Text.Json.Serialization;

namespace Pinyon.Reports;

/// <summary>The source-generated JSON serializer context for the reports that members send to each other.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(MemberReport))]
internal sealed partial class MemberReportJsonContext : JsonSerializerContext;
