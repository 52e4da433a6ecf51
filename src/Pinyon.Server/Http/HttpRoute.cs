using Pinyon.Server.Access;

namespace Pinyon.Server.Http;

/// <summary>Maps an HTTP path, or all paths with a given prefix, to a request handler.</summary>
/// <remarks>
/// A route refuses tokens that are limited to cache groups, unless it sets <see cref="Group"/> or
/// <see cref="IsPerGroup"/>.
/// </remarks>
/// <param name="Path">
/// The path without its leading slash. If it is empty or ends with a slash, it matches as a prefix; otherwise it must
/// match exactly.
/// </param>
/// <param name="Handler">The handler for matching requests.</param>
internal sealed record HttpRoute(string Path, HttpHandler Handler)
{
    /// <summary>Creates a route whose handler needs neither the remainder of the path nor the grant.</summary>
    public HttpRoute(string path, RequestDelegate handler)
        : this(path, (context, _, _) => handler(context))
    {
    }

    /// <summary>Whether the route accepts only GET and HEAD, and rejects other methods with 405.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>
    /// Whether the handler may start on the connection's I/O thread, because it leaves that thread before any work
    /// beyond <see cref="IoThreadLimits"/>. Other handlers run on the thread pool.
    /// </summary>
    public bool IsBrief { get; init; }

    /// <summary>Specifies which permission a client's token needs for this route.</summary>
    public RouteAccess Access { get; init; }

    /// <summary>The only cache group that the handler uses. A token needs its permission for that group.</summary>
    public string? Group { get; init; }

    /// <summary>
    /// Whether a permission for any cache group admits a request, because the handler itself limits the request to the
    /// groups of its <see cref="ClientGrant"/>.
    /// </summary>
    public bool IsPerGroup { get; init; }

    /// <summary>The route that replaces this one when a browser opens <c>/</c> without a query.</summary>
    public HttpRoute? HomePage { get; init; }

    /// <summary>Returns true if this route handles the given request path, which has no leading slash.</summary>
    public bool Matches(ReadOnlySpan<char> path) =>
        Path.Length == 0 || Path[^1] == '/' ? path.StartsWith(Path) : path.SequenceEqual(Path);

    /// <summary>Returns whether a request concerns cached data, unlike probes, metrics and reports.</summary>
    public bool IsForData(ReadOnlySpan<char> path) => Access is RouteAccess.PerOperation
        ? path.StartsWith("v1/groups/") && path.Count('/') > 2
        : Access is not (RouteAccess.Anonymous or RouteAccess.Admin);

    /// <summary>Returns the permission that a client needs for a request to this route.</summary>
    /// <param name="isRead">True if the request's method is GET or HEAD.</param>
    public ClientPermissions GetRequiredPermission(bool isRead) => Access switch
    {
        RouteAccess.Anonymous => ClientPermissions.None,
        RouteAccess.Admin => ClientPermissions.Admin,
        RouteAccess.Write => ClientPermissions.Write,
        _ => isRead ? ClientPermissions.Read : ClientPermissions.Write,
    };

    /// <summary>Returns the reason for refusing a client's request to this route, or null if it is allowed.</summary>
    /// <param name="grant">The permissions of the request's token.</param>
    /// <param name="required">The result of <see cref="GetRequiredPermission"/> for the request.</param>
    public AccessDenial? Authorize(ClientGrant grant, ClientPermissions required)
    {
        if (required is ClientPermissions.None || Access is RouteAccess.PerOperation) return null;
        if (Group is not null) return grant.CheckGroup(Group, required);
        return IsPerGroup ? grant.CheckAnyGroup(required) : grant.CheckNode(required);
    }
}

/// <summary>Handles an HTTP request that matched an <see cref="HttpRoute"/>.</summary>
/// <param name="context">The HTTP request and response.</param>
/// <param name="path">The part of the request path that follows the route's path, still percent-encoded.</param>
/// <param name="grant">The permissions of the request's token.</param>
internal delegate Task HttpHandler(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant);
