using Pinyon.Server.Access;

namespace Pinyon.Server.Http;

/// <summary>Handles an HTTP request that matched an <see cref="HttpRoute"/>.</summary>
/// <param name="context">The HTTP request and response.</param>
/// <param name="path">The part of the request path that follows the route's path, still percent-encoded.</param>
/// <param name="grant">The permissions of the request's token.</param>
internal delegate Task HttpHandler(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant);
