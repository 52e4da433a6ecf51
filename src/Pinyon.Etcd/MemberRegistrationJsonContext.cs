using System.Text.Json.Serialization;

namespace Pinyon.Etcd;

/// <summary>
/// The source-generated JSON serializer for <see cref="MemberRegistration"/>, which avoids reflection.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true)]
[JsonSerializable(typeof(MemberRegistration))]
internal sealed partial class MemberRegistrationJsonContext : JsonSerializerContext;
