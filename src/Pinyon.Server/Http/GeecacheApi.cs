using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>The dialect of GeeCache: raw values, by a query or by the path that its members use between them.</summary>
/// <param name="apiKeyspace">The group of requests that name none.</param>
/// <param name="keyspaces">The groups of this node by name.</param>
/// <param name="longAnswer">Sends long values.</param>
internal sealed class GeecacheApi(
    Keyspace apiKeyspace, IReadOnlyDictionary<string, Keyspace> keyspaces, LongAnswer longAnswer)
{
    private readonly ValueAnswer _value = new(longAnswer, "application/octet-stream");

    /// <summary><c>GET /api?key={key}</c></summary>
    public Task GetByQueryAsync(HttpContext context) => _value.GetAsync(context, apiKeyspace);

    /// <summary><c>GET /_geecache/{group}/{key}</c>, both escaped as in a query.</summary>
    public Task GetByPathAsync(HttpContext context, ReadOnlySpan<char> path) =>
        GroupKeyPath.Decode(path, keyspaces, out Keyspace keyspace, out CacheKey key, plusIsSpace: true) is { } fault
            ? Replies.FaultAsync(context, fault)
            : _value.GetAsync(context, keyspace, key);
}
