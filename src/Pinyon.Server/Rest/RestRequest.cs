using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Rest;

/// <summary>A REST request that has passed the permission check, with its decoded path and query.</summary>
/// <param name="Context">The HTTP request and response.</param>
/// <param name="Grant">The permissions of the request's token.</param>
/// <param name="ServedGroup">The group that the path names. Null if the operation's path has no group.</param>
/// <param name="Key">The key that the path names, if the operation's path has a key.</param>
/// <param name="Query">The query parameters.</param>
internal readonly record struct RestRequest(
    HttpContext Context, ClientGrant Grant, ServedGroup ServedGroup, CacheKey Key, RestQuery Query)
{
    /// <summary>Cancelled when the client has disconnected.</summary>
    public CancellationToken Aborted => Context.RequestAborted;

    /// <inheritdoc cref="HttpResponses.WriteJsonAsync"/>
    public Task WriteJsonAsync<T>(T report, JsonTypeInfo<T> type) =>
        HttpResponses.WriteJsonAsync(Context, report, type);
}
