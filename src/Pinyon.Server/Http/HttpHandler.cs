namespace Pinyon.Server.Http;

/// <summary>Answers the requests for the paths of an <see cref="HttpRoute"/>.</summary>
/// <param name="context">The request.</param>
/// <param name="path">The rest of its path after that of the route, still encoded.</param>
internal delegate Task HttpHandler(HttpContext context, ReadOnlySpan<char> path);
