using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;
using static Pinyon.Server.Rest.Data.DataParameters;

namespace Pinyon.Server.Rest.Data;

/// <summary>The table of the REST operations on a group's entries. docs/server/http.md describes them.</summary>
internal sealed class DataEndpoints(
    RequestBodyReader bodies,
    BatchLimiter batches,
    CollectionConverter collections,
    StreamingResponse streaming,
    TimeProvider time,
    ILogger<DataEndpoints> logger) : IRestEndpoints
{
    private const string Group = "/v1/groups/{group}";
    private const string Key = Group + "/keys/{key}";
    private const ClientPermissions Read = ClientPermissions.Read;
    private const ClientPermissions Write = ClientPermissions.Write;

    private static readonly RestResponse NotModified =
        new(304, "The entry matches If-None-Match.") { Headers = [ETag, RemainingTime] };

    private readonly KeyReadHandler _reads = new(collections, streaming, time);
    private readonly KeyWriteHandler _writes = new(bodies, collections);
    private readonly BatchHandler _batches = new(bodies, batches, collections, streaming, logger);
    private readonly GroupHandler _groups = new(batches, streaming);

    // Requests are matched in this order, so the most frequent operation comes first.
    public IEnumerable<RestOperation> Operations =>
    [
        new("Get", "GET", Key, Read, _reads.GetAsync)
        {
            Summary = "Reads a value. Loads a missing key if the group has an origin.",
            IsBrief = true,
            Parameters = [Load, Lease, Collections, RestKey.Encoding, IfMatch, IfNoneMatch, ByteRange, IfRange],
            Responses =
            [
                new(200, "The value, with its stored content type.", typeof(Stream))
                {
                    Headers = [ETag, RemainingTime, ReadStatus, ExportedType],
                },
                new(206, "A range of the value.", typeof(Stream)) { Headers = [ETag, RemainingTime, ContentRange] },
                NotModified,
                new(404, "The key has no entry (key_not_found), or the group does not exist.", typeof(Problem))
                {
                    Headers = [LeaseToken],
                },
            ],
            Errors = [ApiError.ConditionFailed, ApiError.RangeNotSatisfiable, ApiError.LoadFailed, ApiError.WrongType],
            ServesClientGroups = true,
        },
        new("Set", "PUT", Key, Write, _writes.SetAsync)
        {
            Summary = "Stores the request body as a value, with the request's content type.",
            IsBrief = true,
            Parameters =
            [
                TimeToLive, TimeToIdle, Tags, Flags, CollectionType, RestKey.Encoding, IfMatch, IfNoneMatch, LeaseToken,
            ],
            RequestType = typeof(Stream),
            Responses = [new(204, "The value is stored.") { Headers = [ETag] }],
            Errors = [ApiError.LeaseRefused, ApiError.ConditionFailed, ApiError.OutcomeUnknown, ApiError.OutOfMemory],
        },

        // This row only describes HEAD in the OpenAPI document. The row "Get" matches those requests first.
        new("Head", "HEAD", Key, Read, _reads.GetAsync)
        {
            Summary = "Reads the length, content type, version and time to live of a value.",
            Parameters = [Load, RestKey.Encoding, IfMatch, IfNoneMatch],
            Responses = [new(200, "The key has an entry.") { Headers = [ETag, RemainingTime] }, NotModified],
            Errors = [ApiError.KeyNotFound, ApiError.ConditionFailed, ApiError.LoadFailed, ApiError.WrongType],
            ServesClientGroups = true,
        },
        new("Delete", "DELETE", Key, Write, KeyWriteHandler.DeleteAsync)
        {
            Summary = "Removes an entry, or purges it softly.",
            IsBrief = true,
            Parameters = [Soft, RestKey.Encoding, IfMatch, IfNoneMatch],
            Responses = [new(204, "The entry is removed.")],
            Errors = [ApiError.KeyNotFound, ApiError.ConditionFailed, ApiError.OutcomeUnknown],
            ServesClientGroups = true,
        },
        new("ChangeExpiration", "PATCH", Key, Write, KeyWriteHandler.ChangeExpirationAsync)
        {
            Summary = "Changes an entry's time to live, its time to idle, or both.",
            IsBrief = true,
            Parameters = [NewTimeToLive, NewTimeToIdle, RestKey.Encoding, IfMatch, IfNoneMatch],
            Responses = [new(204, "The expiration is changed, and the entry has a new version.") { Headers = [ETag] }],
            Errors = [ApiError.KeyNotFound, ApiError.ConditionFailed, ApiError.OutcomeUnknown],
        },
        new("ReleaseLease", "DELETE", Group + "/leases/{key}", Write, KeyWriteHandler.ReleaseLeaseAsync)
        {
            Summary = "Gives a load lease back, so that a waiting caller takes over at once.",
            IsBrief = true,
            Parameters = [RestKey.Encoding, LeaseToken],
            Responses = [new(204, "The lease has ended.")],
            Errors = [ApiError.LeaseRefused],
        },
        new("Increment", "POST", Group + "/increment/{key}", Write, KeyWriteHandler.IncrementAsync)
        {
            Summary = "Adds to a counter. A new counter starts at 0, and gets the given expiration and tags.",
            IsBrief = true,
            Parameters = [Amount, TimeToLive, TimeToIdle, Tags, RestKey.Encoding],
            Responses = [new(200, "The counter's new value.", typeof(IncrementResponse))],
            Errors =
            [
                ApiError.NotANumber, ApiError.Overflow, ApiError.WrongType, ApiError.OutcomeUnknown,
                ApiError.OutOfMemory,
            ],
        },
        new("BatchGet", "POST", Group + "/batch/get", Read, _batches.GetAsync)
        {
            Summary = "Reads up to 1000 keys. Loads missing keys if the group has an origin.",
            IsBrief = true,
            RequestType = typeof(BatchGetRequest),
            Responses = [new(200, "A result for each key. Some can be errors.", typeof(BatchGetResponse))],
            ServesClientGroups = true,
        },
        new("BatchSet", "POST", Group + "/batch/set", Write, _batches.SetAsync)
        {
            Summary = "Stores up to 1000 entries. The batch is not atomic.",
            IsBrief = true,
            RequestType = typeof(BatchSetRequest),
            Responses = [new(200, "A result for each entry. Some can be errors.", typeof(BatchSetResponse))],
        },
        new("BatchDelete", "POST", Group + "/batch/delete", Write, _batches.DeleteAsync)
        {
            Summary = "Removes up to 1000 entries. The batch is not atomic.",
            IsBrief = true,
            RequestType = typeof(BatchDeleteRequest),
            Responses = [new(200, "A result for each key. Some can be errors.", typeof(BatchDeleteResponse))],
            ServesClientGroups = true,
        },
        new("ScanKeys", "GET", Group + "/keys", Read, _groups.ScanKeysAsync)
        {
            Summary = "Lists one page of the group's keys. Repeat the request until the cursor is null.",
            Parameters = [Cursor, Count, Prefix, Match],
            Responses = [new(200, "A page of keys.", typeof(ScanKeysResponse))],
            ServesClientGroups = true,
        },
        new("ScanEntries", "GET", Group + "/entries", Read, _groups.ScanEntriesAsync)
        {
            Summary = "Lists one page of the group's entries, with their values and metadata.",
            Parameters = [Cursor, Count, Prefix, Match, Collections],
            Responses = [new(200, "A page of entries.", typeof(ScanEntriesResponse)) { Headers = [NextCursor] }],
            ServesClientGroups = true,
        },
        new("Invalidate", "POST", Group + "/invalidate", Write, GroupHandler.InvalidateAsync)
        {
            Summary = "Removes the entries with any of the tags, or those whose keys start with a prefix.",
            Parameters = [Tag, Prefix],
            Responses = [new(204, "Every member that is up has removed the entries.")],
            ServesClientGroups = true,
        },
        new("Clear", "POST", Group + "/clear", Write, GroupHandler.ClearAsync)
        {
            Summary = "Removes all entries of the group.",
            Responses = [new(204, "Every member that is up has removed the entries.")],
            ServesClientGroups = true,
        },
        new("Explain", "GET", Group + "/explain/{key}", ClientPermissions.Admin, KeyReadHandler.ExplainAsync)
        {
            Summary = "Shows which members store a key, and the state of its entry.",
            ServesUndeclaredGroups = true,
            Parameters = [RestKey.Encoding],
            Responses = [new(200, "The key's owner, replicas and state.", typeof(KeyReport))],
        },
    ];
}
