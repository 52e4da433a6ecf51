using System.Globalization;
using System.Text.Json;
using Pinyon.Server.Api;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Writes the results of the cache directly as a <see cref="BatchGetResponse"/>, <see cref="BatchSetResponse"/> or
/// <see cref="BatchDeleteResponse"/>. Each method yields the number of a result wherever the writing can pause.
/// </summary>
/// <param name="json">The destination.</param>
/// <param name="isBase64">Whether each key is written in base64.</param>
/// <param name="logger">Receives the details of the failures that are not the client's fault.</param>
internal sealed partial class BatchResponseWriter(Utf8JsonWriter json, List<bool> isBase64, ILogger logger)
{
    /// <summary>A longer value is written in segments, so that a slow client never has all of it buffered.</summary>
    private const int SegmentBytes = 24 << 10;

    private const int MaxVersionDigits = 20;

    public IEnumerable<int> Write(IReadOnlyList<BatchGetResult> results)
    {
        WriteStart();
        for (int i = 0; i < results.Count; i++)
        {
            BatchGetResult result = results[i];
            WriteItemStart(i, result.Key, BatchFields.Found, result.FoundEntry is not null);
            if (result.FoundEntry is { Bytes: var rest } entry)
            {
                json.WritePropertyName(BatchFields.Value);
                for (; rest.Length > SegmentBytes; rest = rest[SegmentBytes..])
                {
                    json.WriteBase64StringSegment(rest.Span[..SegmentBytes], isFinalSegment: false);
                    yield return i;
                }

                json.WriteBase64StringSegment(rest.Span, isFinalSegment: true);
                WriteMetadata(entry);
            }

            WriteItemEnd(result.Error, ApiError.FromBatchRead);
            yield return i;
        }

        WriteEnd();
    }

    public IEnumerable<int> Write(IReadOnlyList<BatchSetResult> results)
    {
        WriteStart();
        for (int i = 0; i < results.Count; i++)
        {
            BatchSetResult result = results[i];
            WriteItemStart(i, result.Key, BatchFields.Stored, result.IsStored);
            WriteVersion(result.Version);
            WriteItemEnd(result.Error, ApiError.From);
            yield return i;
        }

        WriteEnd();
    }

    public IEnumerable<int> Write(IReadOnlyList<BatchRemoveResult> results)
    {
        WriteStart();
        for (int i = 0; i < results.Count; i++)
        {
            BatchRemoveResult result = results[i];
            WriteItemStart(i, result.Key, BatchFields.Deleted, result.IsRemoved);
            WriteItemEnd(result.Error, ApiError.From);
            yield return i;
        }

        WriteEnd();
    }

    private void WriteStart()
    {
        json.WriteStartObject();
        json.WriteStartArray(BatchFields.Results);
    }

    private void WriteEnd()
    {
        json.WriteEndArray();
        json.WriteEndObject();
    }

    private void WriteItemStart(int index, in CacheKey key, JsonEncodedText outcome, bool isDone)
    {
        json.WriteStartObject();
        if (isBase64[index]) json.WriteBase64String(BatchFields.KeyBase64, key.Bytes.Span);
        else json.WriteString(BatchFields.Key, key.Bytes.Span);
        json.WriteBoolean(outcome, isDone);
    }

    private void WriteMetadata(in CacheEntry entry)
    {
        json.WriteString(BatchFields.ContentType, ServedGroup.GetContentType(entry.ContentType, entry.Flags));
        WriteVersion(entry.Version);
        if (JsonFields.Milliseconds(entry.TimeToLive) is { } ttl) json.WriteNumber(BatchFields.TtlMs, ttl);
        if (entry.Status is CacheEntryStatus.Hit) return;
        json.WriteString(BatchFields.Status, SnakeCase<CacheEntryStatus>.Of(entry.Status));
    }

    /// <inheritdoc cref="JsonFields.Version"/>
    private void WriteVersion(ulong version)
    {
        if (version == 0) return;
        Span<byte> digits = stackalloc byte[MaxVersionDigits];
        version.TryFormat(digits, out int length, provider: CultureInfo.InvariantCulture);
        json.WriteString(BatchFields.Version, digits[..length]);
    }

    private void WriteItemEnd(CacheException? failure, Func<CacheFailure, ApiError> describe)
    {
        if (failure is not null)
        {
            ApiError error = describe(failure.Failure);
            if (error.Status >= StatusCodes.Status500InternalServerError) LogKeyFailed(logger, failure.Message);
            string detail = error.Explain(failure);
            var item = new ItemError { Code = error.Code, Detail = detail, Retryable = error.IsRetryable };
            json.WritePropertyName(BatchFields.Error);
            JsonSerializer.Serialize(json, item, RestJsonContext.Strict.ItemError);
        }

        json.WriteEndObject();
    }

    [LoggerMessage(1, LogLevel.Warning, "A key in a client's batch request failed: {Reason}")]
    private static partial void LogKeyFailed(ILogger logger, string reason);
}
