using System.Globalization;
using Pinyon.Scans;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Data;

/// <summary>Handles the REST requests that span all keys of a group: scans, invalidation and clear.</summary>
internal sealed class GroupHandler(BatchLimiter batches, StreamingResponse streaming)
{
    public async Task ScanKeysAsync(RestRequest request)
    {
        ScanRequest scan = ReadScan(request.Query);
        using BatchReservation memory = await batches.ReservePageAsync(request.Aborted);
        ScanPage page = await request.ServedGroup.ScanAsync(scan, request.Aborted);
        var response = new ScanKeysResponse
        {
            Keys = [.. page.Keys.Select(ToScannedKey)],
            Cursor = page.IsLast ? null : page.Next.ToString(),
        };
        await streaming.SendJsonAsync(request.Context, response, RestJsonContext.Strict.ScanKeysResponse, memory);
    }

    public async Task ScanEntriesAsync(RestRequest request)
    {
        ScanRequest scan = ReadScan(request.Query);
        using BatchReservation memory = await batches.ReservePageAsync(request.Aborted);
        bool allTypes = request.Query.GetBoolean(DataParameters.Collections) is true;
        EntryScanPage page = await request.ServedGroup.ScanEntriesAsync(scan, allTypes, request.Aborted);
        var response = new ScanEntriesResponse
        {
            Entries = [.. page.Entries.Select(CollectionConverter.Export).Select(ToScannedEntry)],
            FromFallback = page.IsFromFallback ? true : null,
            Cursor = page.IsLast ? null : page.Next.ToString(),
        };
        if (response.Cursor is { } cursor)
        {
            request.Context.Response.Headers[RestHeaders.NextCursor] = Uri.EscapeDataString(cursor);
        }

        await streaming.SendJsonAsync(request.Context, response, RestJsonContext.Strict.ScanEntriesResponse, memory);
    }

    public static async Task InvalidateAsync(RestRequest request)
    {
        string[]? tags = request.Query.GetStrings(DataParameters.Tag);
        string? prefix = request.Query.GetString(DataParameters.Prefix);
        await request.ServedGroup.InvalidateAsync(tags, prefix, request.Aborted);
        request.Context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    public static async Task ClearAsync(RestRequest request)
    {
        await request.ServedGroup.ClearAsync(request.Aborted);
        request.Context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static ScanRequest ReadScan(RestQuery query) => ApiArguments.Scan(
        query.GetString(DataParameters.Cursor),
        query.GetInt64(DataParameters.Count),
        query.GetString(DataParameters.Prefix),
        query.GetString(DataParameters.Match));

    private static ScannedKey ToScannedKey(CacheKey key)
    {
        (string? text, byte[]? bytes) = KeyedItem.Encode(key.Bytes.Span);
        return new ScannedKey { Key = text, KeyBase64 = bytes };
    }

    private static ScannedEntry ToScannedEntry(ExportedEntry entry)
    {
        (string? text, byte[]? bytes) = KeyedItem.Encode(entry.Key.Bytes.Span);
        return new ScannedEntry
        {
            Key = text,
            KeyBase64 = bytes,
            Length = entry.Length,
            Value = entry.HasValue ? entry.Value : default(ReadOnlyMemory<byte>?),
            ContentType = entry.ContentType,
            Version = entry.Version.ToString(CultureInfo.InvariantCulture),
            TtlMs = JsonFields.Milliseconds(entry.TimeToLive),
            IdleMs = JsonFields.Milliseconds(entry.TimeToIdle),
            Tags = entry.Tags.Count > 0 ? entry.Tags : null,
            Flags = entry.Flags != 0 ? entry.Flags : null,
            Type = CollectionConverter.GetTypeName(entry.Type),
        };
    }
}
