using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>The dialect of the Python cache: values as text.</summary>
/// <param name="keyspaces">The groups of this node by name.</param>
/// <param name="longAnswer">Sends long values.</param>
internal sealed class PythonCacheApi(IReadOnlyDictionary<string, Keyspace> keyspaces, LongAnswer longAnswer)
{
    private static readonly RequestFault NoGroup = RequestFault.Missing("group isn't exist");

    private readonly ValueAnswer _value = new(longAnswer, "text/plain; charset=utf-8");

    /// <summary><c>GET /cache/{group}/{key}</c></summary>
    public Task GetAsync(HttpContext context, ReadOnlySpan<char> path) =>
        GroupKeyPath.Decode(path, keyspaces, out Keyspace keyspace, out CacheKey key) switch
        {
            null => _value.GetAsync(context, keyspace, key),
            { Status: StatusCodes.Status404NotFound } => Replies.FaultAsync(context, NoGroup),
            { } fault => Replies.FaultAsync(context, fault),
        };
}
