using Pinyon.Server.Access;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// An HTTP API for clients of another cache server, which this project calls "the Python cache". The API is read-only,
/// and returns values as plain text.
/// </summary>
/// <param name="groups">The node's cache groups.</param>
/// <param name="streaming">Streams large values to the client.</param>
internal sealed class PythonCacheApi(ServedGroupDirectory groups, StreamingResponse streaming)
{
    private static readonly RequestError GroupNotFound = RequestError.NotFound("group isn't exist");

    private readonly GroupKeyPathParser _paths = new(groups);
    private readonly ValueResponder _value = new(streaming, "text/plain; charset=utf-8");

    /// <summary>Handles <c>GET /cache/{group}/{key}</c>, which responds with the key's value as plain text.</summary>
    public Task GetAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant) =>
        _paths.Decode(path, grant, out ServedGroup group, out CacheKey key) switch
        {
            null => _value.GetAsync(context, group, key),
            { Status: StatusCodes.Status404NotFound } => HttpResponses.WriteErrorAsync(context, GroupNotFound),
            { } error => HttpResponses.WriteErrorAsync(context, error),
        };
}
