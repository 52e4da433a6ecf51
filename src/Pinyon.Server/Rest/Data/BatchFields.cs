using System.Text.Json;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// The JSON names of the fields of batch requests and responses. The contract types, from which the OpenAPI document
/// and the <c>pinyon</c> command are built, define them.
/// </summary>
internal static class BatchFields
{
    public static readonly JsonEncodedText Keys = Encode(nameof(BatchGetRequest.Keys));
    public static readonly JsonEncodedText KeysBase64 = Encode(nameof(BatchGetRequest.KeysBase64));
    public static readonly JsonEncodedText Entries = Encode(nameof(BatchSetRequest.Entries));
    public static readonly JsonEncodedText Results = Encode(nameof(BatchGetResponse.Results));

    public static readonly JsonEncodedText Key = Encode(nameof(KeyedItem.Key));
    public static readonly JsonEncodedText KeyBase64 = Encode(nameof(KeyedItem.KeyBase64));
    public static readonly JsonEncodedText Value = Encode(nameof(BatchSetEntry.Value));
    public static readonly JsonEncodedText ContentType = Encode(nameof(BatchSetEntry.ContentType));
    public static readonly JsonEncodedText TtlMs = Encode(nameof(BatchSetEntry.TtlMs));
    public static readonly JsonEncodedText IdleMs = Encode(nameof(BatchSetEntry.IdleMs));
    public static readonly JsonEncodedText Tags = Encode(nameof(BatchSetEntry.Tags));
    public static readonly JsonEncodedText Flags = Encode(nameof(BatchSetEntry.Flags));
    public static readonly JsonEncodedText Type = Encode(nameof(BatchSetEntry.Type));
    public static readonly JsonEncodedText IfAbsent = Encode(nameof(BatchSetEntry.IfAbsent));
    public static readonly JsonEncodedText IfVersion = Encode(nameof(BatchSetEntry.IfVersion));

    public static readonly JsonEncodedText Found = Encode(nameof(BatchGetOutcome.Found));
    public static readonly JsonEncodedText Stored = Encode(nameof(BatchSetOutcome.Stored));
    public static readonly JsonEncodedText Deleted = Encode(nameof(BatchDeleteOutcome.Deleted));
    public static readonly JsonEncodedText Version = Encode(nameof(BatchGetOutcome.Version));
    public static readonly JsonEncodedText Status = Encode(nameof(BatchGetOutcome.Status));
    public static readonly JsonEncodedText Error = Encode(nameof(BatchGetOutcome.Error));

    private static JsonEncodedText Encode(string property) =>
        JsonEncodedText.Encode(RestJsonContext.Strict.Options.PropertyNamingPolicy!.ConvertName(property));
}
