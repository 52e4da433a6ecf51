using System.Text.Unicode;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// An HTTP API for clients of SDCS, another cache server. <c>POST /</c> stores each field of a JSON object as an entry.
/// <c>GET /{key}</c> returns an entry as a JSON object with one field. <c>DELETE /{key}</c> removes an entry and
/// returns the number of entries removed.
/// </summary>
internal sealed class SdcsApi(
    ServedGroup group, RequestBodyReader bodies, BatchLimiter batches, StreamingResponse streaming)
{
    private const string JsonContentType = "application/json; charset=utf-8";

    private static readonly byte[] ClosingBrace = [.. "}"u8];
    private static readonly byte[] QuoteAndClosingBrace = [.. "\"}"u8];

    private static readonly RequestError EmptyKeyError = RequestError.BadRequest(
        "The key is empty. Use /v1/groups/{group}/keys/{key}; /v1/openapi.json describes the REST API, and the "
        + """dashboard is at /ui/. Clients of SDCS request /{key}, or POST {"key": "value"} to /.""");

    private static readonly RequestError LrucacheRequestError = RequestError.BadRequest(
        "/?key= belongs to LRUcache's API, but this path serves SDCS's, whose POST stores each field as a key. Start "
        + "the nodes with --root-api documents, or send both the POST and the GET to /documents.");

    /// <summary>Handles a request under the API's base path.</summary>
    /// <param name="context">The HTTP request and response.</param>
    /// <param name="path">The part of the request path that follows the base path.</param>
    /// <param name="otherRoutes">The routes that take paths under the base path away from this API.</param>
    public Task HandleAsync(HttpContext context, ReadOnlySpan<char> path, HttpRoute[] otherRoutes)
    {
        string method = context.Request.Method;
        if (path.IsEmpty && HttpMethods.IsPost(method))
        {
            return PostAsync(context, otherRoutes);
        }

        bool isGet = HttpMethods.IsGet(method) || HttpMethods.IsHead(method);
        if (!isGet && !HttpMethods.IsDelete(method))
        {
            return HttpResponses.WriteMethodNotAllowedAsync(context, path.IsEmpty ? "POST" : "GET, HEAD, DELETE");
        }

        if (path.IsEmpty)
        {
            bool isForLrucache = isGet && FormParser.HasField(context.Request.QueryString, "key");
            return HttpResponses.WriteErrorAsync(context, isForLrucache ? LrucacheRequestError : EmptyKeyError);
        }

        if (KeyPathParser.Decode(path, out CacheKey key) is { } error)
        {
            return HttpResponses.WriteErrorAsync(context, error);
        }

        return isGet ? GetAsync(context, key) : DeleteAsync(context, key);
    }

    /// <summary>Returns the error for the first key whose GET and DELETE would go to another route, or null.</summary>
    private static RequestError? FindUnreachableKey(IReadOnlyList<BatchWrite> pairs, HttpRoute[] otherRoutes)
    {
        // The start of a key decides its route, because the paths of routes are much shorter than this buffer.
        Span<char> start = stackalloc char[512];
        for (int i = 0; i < pairs.Count; i++)
        {
            Utf8.ToUtf16(pairs[i].Key.Bytes.Span, start, out _, out int length);
            foreach (HttpRoute route in otherRoutes)
            {
                if (!route.Matches(start[..length])) continue;
                return RequestError.BadRequest(
                    $"Key {i + 1} is reserved here, because /{route.Path} is an endpoint of the node. "
                    + "Nothing was stored. POST to /sdcs/ instead, and read and delete the key at /sdcs/{key}.");
            }
        }

        return null;
    }

    private async Task PostAsync(HttpContext context, HttpRoute[] otherRoutes)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (IoThreadLimits.MustLeaveToParse(body.Bytes.Length)) await IoThread.LeaveAsync();

        // Each field has a colon, so counting them bounds the number of keys before any key is allocated.
        using IDisposable keys = await batches.ReserveAsync(body.Bytes.Span.Count((byte)':'), context.RequestAborted);
        RequestError? refusal = SdcsBodyParser.Parse(JsonBody.GetText(body.Bytes), batches.MaxKeys, out var pairs)
            ?? FindUnreachableKey(pairs, otherRoutes);
        if (refusal is { } error)
        {
            await HttpResponses.WriteErrorAsync(context, error);
            return;
        }

        IReadOnlyList<BatchSetResult> results = await group.SetAllAsync(pairs, context.RequestAborted);
        body.Recycle(results);
        if (results.All(result => result.IsStored)) return;

        BatchSetResult[] failed = [.. results.Where(result => !result.IsStored).DistinctBy(result => result.Key)];
        throw new BatchWriteException(pairs.Count, failed);
    }

    private async Task GetAsync(HttpContext context, CacheKey key)
    {
        using var buffer = new ValueBuffer();
        if (await group.GetAsync(key, load: true, buffer, context.RequestAborted) is { } entry)
        {
            await using Stream? stream = entry.Stream;
            await WriteFieldAsync(context, key, entry, buffer);
        }
        else
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
        }
    }

    private async Task DeleteAsync(HttpContext context, CacheKey key)
    {
        bool removed = await group.DeleteAsync(key, context.RequestAborted);
        await context.Response.WriteAsync(removed ? "1" : "0", context.RequestAborted);
    }

    private Task WriteFieldAsync(HttpContext context, CacheKey key, in CacheEntry entry, ValueBuffer buffer)
    {
        bool isText = entry.Flags != ServedGroup.JsonFlag;
        byte[] name = [.. "{"u8, .. JsonStringEncoder.Quote(key.Bytes.Span), .. isText ? ": \""u8 : ": "u8];
        context.Response.ContentType = JsonContentType;
        var framing = new ValueFraming(name, isText ? QuoteAndClosingBrace : ClosingBrace, IsEscaped: isText);
        return streaming.SendAsync(context, entry, buffer, framing);
    }
}
