using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The source-generated JSON serializer context for responses about groups, members and nodes.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true)]
[JsonSerializable(typeof(ClusterInfo))]
[JsonSerializable(typeof(GroupInfo))]
[JsonSerializable(typeof(GroupList))]
[JsonSerializable(typeof(LeaveResult))]
[JsonSerializable(typeof(NodeInfo))]
internal sealed partial class ClusterJsonContext : JsonSerializerContext;
