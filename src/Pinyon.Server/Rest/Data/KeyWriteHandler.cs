using Microsoft.Extensions.Primitives;
using Pinyon.Operations;
using Pinyon.Server.Api;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Rest.Data;

/// <summary>Handles the REST requests that change one key.</summary>
/// <param name="bodies">Reads uploaded values within the memory budget for request bodies.</param>
/// <param name="collections">Imports Redis collections.</param>
internal sealed class KeyWriteHandler(RequestBodyReader bodies, CollectionConverter collections)
{
    private static readonly ProblemResponse NotFound = new(ApiError.KeyNotFound);
    private static readonly ProblemResponse ConditionFailed = new(ApiError.ConditionFailed);
    private static readonly ProblemResponse LeaseRefused = new(ApiError.LeaseRefused);

    public async Task SetAsync(RestRequest request)
    {
        // 1. Validate the request before its body is read. A client that sent "Expect: 100-continue" then learns of an
        //    error without uploading the value.
        IHeaderDictionary headers = request.Context.Request.Headers;
        CacheValue value = ReadMetadata(request.Query, request.Context.Request.ContentType);
        uint flags = ApiArguments.Flags(request.Query.GetInt64(DataParameters.Flags));
        EntryType type = CollectionConverter.ParseType(request.Query.GetString(DataParameters.CollectionType));
        var conditions = Preconditions.Parse(headers);
        LoadLeaseToken? lease = ReadLease(headers, conditions);
        if (headers.ContentRange.Count > 0) throw ApiException.Invalid("Send the whole value, without Content-Range.");

        // 2. Receive the whole value, so that an upload that breaks off stores nothing. A large value that needs no
        //    check arrives in its entry, if this node owns the key.
        bool isCollection = type is not EntryType.String;
        bool isParsed = isCollection || flags == ServedGroup.JsonFlag;
        bool isPlain = !isParsed && lease is null && conditions.IsEmpty;
        int maxBytes = isCollection ? collections.MaxImportBytes : bodies.MaxBytes;
        using RequestBody body = await bodies.ReadUpToAsync(
            request.Context, maxBytes, yieldsWhenStalled: false, isPlain ? ReserveIfLarge(request, value) : null);
        if (isParsed && IoThreadLimits.MustLeaveToParse(body.Bytes.Length)) await IoThread.LeaveAsync();
        using BatchReservation? memory =
            isCollection ? await collections.ReserveImportAsync(body, request.Aborted) : null;
        Memory<byte> bytes = isCollection ? collections.Import(type, body.TakeBytes, request.Aborted) : body.Bytes;
        value = ApiArguments.WithFlags(value with { Bytes = bytes, Type = type }, flags);

        // 3. Send the value to the key's owner.
        WriteCondition? condition = lease is { } token
            ? WriteCondition.IfLeased(token)
            : await conditions.ToWriteConditionAsync(request);
        ServedGroup group = request.ServedGroup;
        SetResult result = default;
        if (body.Value is { } received)
        {
            result = await group.Api.SetAsync(request.Key, value, received, request.Aborted);
        }
        else if (condition is not null)
        {
            result = await group.SetAsync(request.Key, value, condition.Value, request.Aborted);
        }

        body.Recycle();
        await RespondAsync(request.Context, result, lease is null ? ConditionFailed : LeaseRefused);
    }

    public static async Task DeleteAsync(RestRequest request)
    {
        var conditions = Preconditions.Parse(request.Context.Request.Headers);
        bool isSoft = request.Query.GetBoolean(DataParameters.Soft) ?? false;
        bool isRemoved = await conditions.ToWriteConditionAsync(request) is { } condition
            && await RemoveAsync(request, condition, isSoft);
        await RespondAsync(request.Context, isRemoved, conditions.IsEmpty ? NotFound : ConditionFailed);
    }

    public static async Task ChangeExpirationAsync(RestRequest request)
    {
        var change = new ExpirationChange
        {
            TimeToLive = ReadNewLimit(request.Query, DataParameters.NewTimeToLive),
            TimeToIdle = ReadNewLimit(request.Query, DataParameters.NewTimeToIdle),
        };
        var conditions = Preconditions.Parse(request.Context.Request.Headers);
        SetResult result = await conditions.ToWriteConditionAsync(request) is { } condition
            ? await request.ServedGroup.ChangeExpirationAsync(request.Key, change, condition, request.Aborted)
            : default;
        await RespondAsync(request.Context, result, conditions.IsEmpty ? NotFound : ConditionFailed);
    }

    public static async Task ReleaseLeaseAsync(RestRequest request)
    {
        LoadLeaseToken lease = ApiArguments.Lease(request.Context.Request.Headers[RestHeaders.Lease]);
        bool isReleased = await request.ServedGroup.ReleaseLeaseAsync(request.Key, lease, request.Aborted);
        await RespondAsync(request.Context, isReleased, LeaseRefused);
    }

    public static async Task IncrementAsync(RestRequest request)
    {
        long amount = request.Query.GetInt64(DataParameters.Amount) ?? 1;
        CacheValue initialValue = ReadMetadata(request.Query, contentType: null);
        long sum = await request.ServedGroup.IncrementAsync(request.Key, amount, initialValue, request.Aborted);
        await request.WriteJsonAsync(new IncrementResponse { Value = sum }, RestJsonContext.Strict.IncrementResponse);
    }

    /// <summary>Returns an empty value with the expiration and tags of the query.</summary>
    private static CacheValue ReadMetadata(RestQuery query, string? contentType) => ApiArguments.Value(
        bytes: default,
        contentType,
        query.GetDuration(DataParameters.TimeToLive),
        query.GetDuration(DataParameters.TimeToIdle),
        query.GetStrings(DataParameters.Tags));

    // The closure is created in a method of its own, so that a small value allocates none.
    private static Func<int, UncommittedValue?>? ReserveIfLarge(in RestRequest request, in CacheValue metadata)
    {
        return request.Context.Request.ContentLength is long length and > MemoryBudget.MaxUncountedBytes
            ? Create(request.ServedGroup, request.Key, metadata, length)
            : null;

        static Func<int, UncommittedValue?> Create(ServedGroup group, CacheKey key, CacheValue metadata, long length) =>
            size => size == length ? group.Api.TryReserveValue(key, metadata, size) : null;
    }

    private static LoadLeaseToken? ReadLease(IHeaderDictionary headers, Preconditions conditions)
    {
        if (!headers.TryGetValue(RestHeaders.Lease, out StringValues token)) return null;
        return conditions.IsEmpty
            ? ApiArguments.Lease(token)
            : throw ApiException.Invalid($"{RestHeaders.Lease} cannot be combined with If-Match or If-None-Match.");
    }

    private static TimeSpan? ReadNewLimit(RestQuery query, RestParameter parameter) => query.GetString(parameter) switch
    {
        null => null,
        DataParameters.NoLimit => ExpirationChange.Never,
        var text => ApiArguments.Duration(parameter.Name, text, $"; or {DataParameters.NoLimit} for no limit"),
    };

    private static ValueTask<bool> RemoveAsync(RestRequest request, WriteCondition condition, bool isSoft)
    {
        if (condition == WriteCondition.IfAbsent) return new(false);
        if (isSoft) return request.ServedGroup.SoftPurgeAsync(request.Key, condition, request.Aborted);
        return condition.ExpectedVersion == 0
            ? request.ServedGroup.DeleteAsync(request.Key, request.Aborted)
            : request.ServedGroup.DeleteAsync(request.Key, condition.ExpectedVersion, request.Aborted);
    }

    private static Task RespondAsync(HttpContext context, SetResult result, ProblemResponse failure)
    {
        EntityTags.Write(context.Response, result.Version);
        return RespondAsync(context, result.IsStored, failure);
    }

    private static Task RespondAsync(HttpContext context, bool isApplied, ProblemResponse failure)
    {
        if (!isApplied) return failure.WriteAsync(context);

        context.Response.StatusCode = StatusCodes.Status204NoContent;
        return Task.CompletedTask;
    }
}
