using System.Text.Json.Serialization;

namespace Pinyon.Cli.Doctor;

/// <summary>The source-generated JSON serializer context for the output of <c>pinyon doctor --json</c>.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Diagnosis))]
internal sealed partial class DoctorJsonContext : JsonSerializerContext;
