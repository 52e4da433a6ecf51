using Pinyon.Server.Access;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// An HTTP API for clients of GeeCache, another cache server. It returns raw values, either through the client endpoint
/// <c>/api</c> or through the path that GeeCache nodes use to call each other.
/// </summary>
/// <param name="apiGroup">The cache group for requests that do not name a group.</param>
/// <param name="groups">The node's cache groups.</param>
/// <param name="streaming">Streams large values to the client.</param>
internal sealed class GeecacheApi(ServedGroup apiGroup, ServedGroupDirectory groups, StreamingResponse streaming)
{
    private readonly GroupKeyPathParser _paths = new(groups);
    private readonly ValueResponder _value = new(streaming, "application/octet-stream");

    /// <summary>Handles <c>GET /api?key={key}</c>, which responds with the key's raw value.</summary>
    public Task GetByQueryAsync(HttpContext context) => _value.GetAsync(context, apiGroup);

    /// <summary>
    /// Handles <c>GET /_geecache/{group}/{key}</c>, which responds with the key's raw value. The group and key are
    /// encoded as in a query string, so <c>+</c> means a space.
    /// </summary>
    public Task GetByPathAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant) =>
        _paths.Decode(path, grant, out ServedGroup group, out CacheKey key, plusIsSpace: true) is { } error
            ? HttpResponses.WriteErrorAsync(context, error)
            : _value.GetAsync(context, group, key);
}
