using Pinyon.Server.Api;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Handles the REST requests for batches. A malformed item fails the whole request before anything is changed. After
/// that, each key has its own result, which names the key in the same encoding as the request.
/// </summary>
internal sealed class BatchHandler(
    RequestBodyReader bodies,
    BatchLimiter batches,
    CollectionConverter collections,
    StreamingResponse streaming,
    ILogger logger)
{
    /// <summary>The memory for each byte of a list of keys: in the key's copy, and while base64 is decoded.</summary>
    private const long ParsedBytesPerByte = 2;

    public async Task GetAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        if (IoThreadLimits.MustLeaveToParse(bytes)) await IoThread.LeaveAsync();
        int maxKeys = BatchRequestReader.GetMaxKeys(body.Bytes.Span);
        using BatchReservation memory =
            await batches.ReserveReadAsync(maxKeys, ParsedBytesPerByte * bytes, request.Aborted);
        BatchItems<CacheKey> keys = BatchRequestReader.ReadKeys(body.Bytes, maxKeys);
        body.Recycle();

        IReadOnlyList<BatchGetResult> results =
            await request.ServedGroup.GetManyAsync(keys.Items, memory, request.Aborted);

        body.Dispose(); // An unread response must not hold the body's reservation.
        bytes += results.Sum(static result => result.FoundEntry?.Length ?? 0);
        await SendAsync(request.Context, keys.IsBase64, writer => writer.Write(results), bytes, memory);
    }

    public async Task SetAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        if (IoThreadLimits.MustLeaveToParse(bytes)) await IoThread.LeaveAsync();
        int maxEntries = BatchRequestReader.GetMaxEntries(body.Bytes.Span);
        using BatchReservation memory =
            await batches.ReserveAsync(maxEntries, CollectionConverter.StoredBytesPerByte * bytes, request.Aborted);
        BatchItems<BatchWrite> writes = BatchRequestReader.ReadEntries(body.Bytes, maxEntries, collections);

        IReadOnlyList<BatchSetResult> results = await request.ServedGroup.SetManyAsync(writes.Items, request.Aborted);

        body.Recycle(results);
        body.Dispose();
        await SendAsync(request.Context, writes.IsBase64, writer => writer.Write(results), bytes, memory);
    }

    public async Task DeleteAsync(RestRequest request)
    {
        using RequestBody body = await bodies.ReadAsync(request.Context, ApiArguments.MaxBatchBytes);
        long bytes = body.Bytes.Length;
        if (IoThreadLimits.MustLeaveToParse(bytes)) await IoThread.LeaveAsync();
        int maxKeys = BatchRequestReader.GetMaxKeys(body.Bytes.Span);
        using BatchReservation memory =
            await batches.ReserveAsync(maxKeys, ParsedBytesPerByte * bytes, request.Aborted);
        BatchItems<CacheKey> keys = BatchRequestReader.ReadKeys(body.Bytes, maxKeys);
        body.Recycle();

        IReadOnlyList<BatchRemoveResult> results =
            await request.ServedGroup.DeleteManyAsync(keys.Items, request.Aborted);

        body.Dispose();
        await SendAsync(request.Context, keys.IsBase64, writer => writer.Write(results), bytes, memory);
    }

    private Task SendAsync(
        HttpContext context,
        List<bool> isBase64,
        Func<BatchResponseWriter, IEnumerable<int>> write,
        long bytes,
        BatchReservation memory) =>
        streaming.WriteJsonAsync(context, json => write(new(json, isBase64, logger)), bytes, memory);
}
