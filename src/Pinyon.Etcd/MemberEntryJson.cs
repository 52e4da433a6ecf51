using System.Text.Json.Serialization;

namespace Pinyon.Etcd;

/// <summary>The source-generated JSON serializer for <see cref="MemberEntry"/>, which avoids reflection.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true)]
[JsonSerializable(typeof(MemberEntry))]
internal sealed partial class MemberEntryJson : JsonSerializerContext;
