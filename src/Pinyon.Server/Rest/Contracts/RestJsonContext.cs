using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>
/// The source-generated JSON serializer context for the bodies of the REST API. The default instance ignores unknown
/// fields, so that a client can read the responses of a newer server.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(BatchDeleteRequest))]
[JsonSerializable(typeof(BatchDeleteResponse))]
[JsonSerializable(typeof(BatchGetRequest))]
[JsonSerializable(typeof(BatchGetResponse))]
[JsonSerializable(typeof(BatchSetRequest))]
[JsonSerializable(typeof(BatchSetResponse))]
[JsonSerializable(typeof(IncrementResponse))]
[JsonSerializable(typeof(KeyReport))]
[JsonSerializable(typeof(Problem))]
[JsonSerializable(typeof(ScanEntriesResponse))]
[JsonSerializable(typeof(ScanKeysResponse))]
internal sealed partial class RestJsonContext : JsonSerializerContext
{
    /// <summary>
    /// The instance for the server. It rejects unknown and repeated fields, and writes non-ASCII text unescaped.
    /// </summary>
    public static RestJsonContext Strict => field ??= new RestJsonContext(new JsonSerializerOptions(Default.Options)
    {
        AllowDuplicateProperties = false,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        RespectNullableAnnotations = true,
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    });
}
