using System.Text;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Handles the REST requests for batches. A malformed item fails the whole request before anything is changed. After
/// that, each key has its own result, which names the key in the same encoding as the request.
/// </summary>
internal sealed partial class BatchHandler(
    RequestBodyReader bodies,
    BatchLimiter batches,
    CollectionConverter collections,
    StreamingResponse streaming,
    ILogger logger)
{
    /// <summary>The memory for each byte of a body after it is parsed: as UTF-16 text, and again as bytes.</summary>
    private const long ParsedBytesPerByte = 3;

    private const string KeysExample = """{"keys": ["a", "b"]}""";
    private const string EntriesExample = """{"entries": [{"key": "a", "value": "aGk=", "ttlMs": 60000}]}""";

    private static RestJsonContext Json => RestJsonContext.Strict;

    public async Task GetAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        using BatchReservation memory = await batches.ReserveReadAsync(
            BatchBodyParser.CountItems(body.Bytes), ParsedBytesPerByte * bytes, request.Aborted);
        BatchGetRequest batch = BatchBodyParser.Parse(body.TakeBytes(), Json.BatchGetRequest, KeysExample);

        IReadOnlyList<BatchGetResult> results =
            await request.ServedGroup.GetManyAsync(ToKeys(batch.Keys, batch.KeysBase64), memory, request.Aborted);

        body.Dispose(); // An unread response must not hold the body's reservation.
        var outcomes = new BatchGetOutcome[results.Count];
        for (int i = 0; i < outcomes.Length; i++)
        {
            CacheEntry? entry = results[i].Entry;
            bytes += entry?.Length ?? 0;
            outcomes[i] = new BatchGetOutcome
            {
                Key = batch.Keys?[i],
                KeyBase64 = batch.KeysBase64?[i],
                Found = entry is not null,
                Value = entry?.Bytes,
                ContentType = entry is { } found ? ServedGroup.GetContentType(found.ContentType, found.Flags) : null,
                Version = JsonFields.Version(entry?.Version ?? 0),
                TtlMs = JsonFields.Milliseconds(entry?.TimeToLive),
                Error = ToItemError(results[i].Error, ApiError.FromBatchRead),
            };
        }

        var response = new BatchGetResponse { Results = outcomes };
        await streaming.SendJsonAsync(request.Context, response, Json.BatchGetResponse, bytes, memory);
    }

    public async Task SetAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        using BatchReservation memory =
            await ReserveAsync(body, CollectionConverter.StoredBytesPerByte, request.Aborted);
        IReadOnlyList<BatchSetEntry> entries =
            BatchBodyParser.Parse(body.TakeBytes(), Json.BatchSetRequest, EntriesExample).Entries;

        IReadOnlyList<BatchSetResult> results =
            await request.ServedGroup.SetManyAsync(ApiArguments.Items("entries", entries, ToItem), request.Aborted);

        body.Dispose();
        var response = new BatchSetResponse
        {
            Results = [.. results.Select((result, i) => new BatchSetOutcome
            {
                Key = entries[i].Key,
                KeyBase64 = entries[i].KeyBase64,
                Stored = result.IsStored,
                Version = JsonFields.Version(result.Version),
                Error = ToItemError(result.Error, ApiError.From),
            })],
        };
        await streaming.SendJsonAsync(request.Context, response, Json.BatchSetResponse, bytes, memory);
    }

    public async Task DeleteAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        using BatchReservation memory = await ReserveAsync(body, ParsedBytesPerByte, request.Aborted);
        BatchDeleteRequest batch = BatchBodyParser.Parse(body.TakeBytes(), Json.BatchDeleteRequest, KeysExample);

        IReadOnlyList<BatchRemoveResult> results =
            await request.ServedGroup.DeleteManyAsync(ToKeys(batch.Keys, batch.KeysBase64), request.Aborted);

        body.Dispose();
        var response = new BatchDeleteResponse
        {
            Results = [.. results.Select((result, i) => new BatchDeleteOutcome
            {
                Key = batch.Keys?[i],
                KeyBase64 = batch.KeysBase64?[i],
                Deleted = result.IsRemoved,
                Error = ToItemError(result.Error, ApiError.From),
            })],
        };
        await streaming.SendJsonAsync(request.Context, response, Json.BatchDeleteResponse, bytes, memory);
    }

    private ValueTask<BatchReservation> ReserveAsync(RequestBody body, long bytesPerByte, CancellationToken token) =>
        batches.ReserveAsync(BatchBodyParser.CountItems(body.Bytes), bytesPerByte * body.Bytes.Length, token);

    private static CacheKey[] ToKeys(IReadOnlyList<string>? keys, IReadOnlyList<byte[]>? keysBase64) =>
        (keys, keysBase64) switch
        {
            (not null, null) => ApiArguments.Items("keys", keys, key => ApiArguments.Key(Encoding.UTF8.GetBytes(key))),
            (null, not null) => ApiArguments.Items("keysBase64", keysBase64, key => RestKey.FromBase64(key)),
            _ => throw ApiException.Invalid($"The body needs either keys or keysBase64, as in {KeysExample}."),
        };

    private BatchWrite ToItem(BatchSetEntry entry)
    {
        if ((entry.Key is null) == (entry.KeyBase64 is null))
        {
            throw ApiException.Invalid("An entry needs either key or keyBase64.");
        }

        ReadOnlyMemory<byte> bytes = entry.Value ?? throw ApiException.Invalid("An entry needs a value in base64.");
        EntryType type = CollectionConverter.ParseType(entry.Type);
        CacheValue value = ApiArguments.Value(
            type is EntryType.String ? bytes : collections.Import(type, () => bytes, CancellationToken.None),
            entry.ContentType,
            ApiArguments.Duration("ttlMs", entry.TtlMs),
            ApiArguments.Duration("idleMs", entry.IdleMs),
            entry.Tags,
            ApiArguments.Flags(entry.Flags));
        ulong? version = entry.IfVersion is { } text ? ApiArguments.Version("ifVersion", text) : null;
        WriteCondition condition = ApiArguments.Condition(entry.IfAbsent is true, version);
        CacheKey key = entry.KeyBase64 is { } raw ? RestKey.FromBase64(raw) : ApiArguments.Key(entry.GetKeyBytes());
        return new BatchWrite(key, value with { Type = type }, condition);
    }

    private ItemError? ToItemError(CacheException? exception, Func<CacheFailure, ApiError> describe)
    {
        if (exception is null) return null;

        ApiError error = describe(exception.Failure);
        if (error.Status >= StatusCodes.Status500InternalServerError) LogKeyFailed(logger, exception.Message);
        return new ItemError { Code = error.Code, Detail = error.Message, Retryable = error.IsRetryable };
    }

    [LoggerMessage(1, LogLevel.Warning, "A key in a client's batch request failed: {Reason}")]
    private static partial void LogKeyFailed(ILogger logger, string reason);
}
