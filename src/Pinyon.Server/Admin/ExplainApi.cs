using Pinyon.Server.Access;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /explainz/{group}/{key}</c>, which reports the member that owns a key and the state of the key's
/// entry on that member.
/// </summary>
/// <param name="keyspaces">The node's cache groups.</param>
internal sealed class ExplainApi(KeyspaceDirectory keyspaces)
{
    private readonly GroupKeyPathParser _paths = new(keyspaces, ClientPermissions.Admin);

    public Task HandleAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant) =>
        _paths.Decode(path, grant, out Keyspace keyspace, out CacheKey key) is { } error
            ? HttpResponses.WriteErrorAsync(context, error)
            : ExplainAsync(context, keyspace, key);

    private static async Task ExplainAsync(HttpContext context, Keyspace keyspace, CacheKey key)
    {
        KeyExplanation explanation = await keyspace.ExplainAsync(key, context.RequestAborted);
        await HttpResponses.WriteJsonAsync(
            context, ExplainReport.Create(explanation), ReportJsonContext.Default.ExplainReport);
    }
}
