using Pinyon.Server.Http.Requests;
using Pinyon.Values;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Reads a cached value and writes it as an HTTP response, with the content type, prefix and suffix that a
/// compatibility API requires.
/// </summary>
/// <param name="streaming">Streams large values to the client.</param>
/// <param name="contentType">The Content-Type of the response.</param>
/// <param name="prefix">The bytes to write before the value, if any.</param>
/// <param name="suffix">The bytes to write after the value, if any.</param>
internal sealed class ValueResponder(
    StreamingResponse streaming, string contentType, byte[]? prefix = null, byte[]? suffix = null)
{
    private readonly ValueFraming _framing = new(prefix, suffix);

    /// <summary>
    /// Responds with the value of the key that the <c>key</c> query parameter names, as in <c>?key=pine</c>.
    /// </summary>
    public Task GetAsync(HttpContext context, ServedGroup group) =>
        FormParser.ReadKey(context.Request, out CacheKey key) is { } error
            ? HttpResponses.WriteErrorAsync(context, error)
            : GetAsync(context, group, key);

    /// <summary>
    /// Responds with the value of <paramref name="key"/>. If the key is not found, responds with 404 and the error
    /// message that GeeCache and its derivatives use.
    /// </summary>
    public async Task GetAsync(HttpContext context, ServedGroup group, CacheKey key)
    {
        using var buffer = new ValueBuffer();
        if (await group.GetAsync(key, load: true, buffer, context.RequestAborted) is not { } entry)
        {
            context.Response.Headers.CacheControl = "no-store";
            await HttpResponses.WriteErrorAsync(context, RequestError.NotFound($"{key} not exist"));
            return;
        }

        await using Stream? stream = entry.Stream;
        WriteCacheHeaders(context.Response, entry.CacheStatus, group.Options.HasLoader);
        await SendAsync(context, entry, buffer);
    }

    /// <summary>Responds with a value that has not been read from the cache.</summary>
    public Task SendAsync(HttpContext context, ReadOnlyMemory<byte> value) =>
        SendAsync(context, new CacheEntry { Bytes = value }, buffer: null);

    /// <summary>Says how a read was answered (RFC 9211), and forbids other caches to store a private value.</summary>
    /// <param name="response">The response.</param>
    /// <param name="status">The status of the value.</param>
    /// <param name="hasLoader">Whether the group loads. Otherwise a hit is not worth a header.</param>
    public static void WriteCacheHeaders(HttpResponse response, CacheStatus status, bool hasLoader)
    {
        if (status.Kind is CacheStatusKind.Fresh && !hasLoader) return;
        if (status.Kind is CacheStatusKind.Private) response.Headers.CacheControl = "private, no-store";
        response.Headers["Cache-Status"] = status.Kind switch
        {
            CacheStatusKind.Fresh => "Pinyon; hit",
            CacheStatusKind.Loaded => "Pinyon; fwd=miss; stored",
            CacheStatusKind.Revalidated => "Pinyon; fwd=stale; fwd-status=304",
            CacheStatusKind.Uncacheable or CacheStatusKind.Private => "Pinyon; fwd=miss; stored=?0",
            CacheStatusKind.Stale => $"Pinyon; hit; ttl=-{status.StaleSeconds}; detail=stale-if-error",
            CacheStatusKind.StaleAfterLoad => $"Pinyon; fwd=stale; ttl=-{status.StaleSeconds}; detail=stale-if-error",
            _ => $"Pinyon; hit; ttl=-{status.StaleSeconds}; detail=stale-while-revalidate",
        };
    }

    private Task SendAsync(HttpContext context, in CacheEntry entry, ValueBuffer? buffer)
    {
        context.Response.ContentType = contentType;
        return streaming.SendAsync(context, entry, buffer, _framing);
    }
}
