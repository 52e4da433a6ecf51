using Pinyon.Server.Access;

namespace Pinyon.Server.Http;

/// <summary>Maps an HTTP path, or all paths with a given prefix, to a request handler.</summary>
/// <param name="Path">
/// The path without its leading slash. If it is empty or ends with a slash, it matches as a prefix; otherwise it must
/// match exactly.
/// </param>
/// <param name="Handler">The handler for matching requests.</param>
internal sealed record HttpRoute(string Path, HttpHandler Handler)
{
    /// <summary>Creates a route whose handler does not need the remainder of the path.</summary>
    public HttpRoute(string path, RequestDelegate handler)
        : this(path, (context, _) => handler(context))
    {
    }

    /// <summary>Whether the route accepts only GET and HEAD, and rejects other methods with 405.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>Specifies which permission a client's token needs for this route.</summary>
    public RouteAccess Access { get; init; }

    /// <summary>Returns true if this route handles the given request path, which has no leading slash.</summary>
    public bool Matches(ReadOnlySpan<char> path) =>
        Path.Length == 0 || Path[^1] == '/' ? path.StartsWith(Path) : path.SequenceEqual(Path);

    /// <summary>Returns the permission that a client needs for a request to this route.</summary>
    /// <param name="isRead">True if the request's method is GET or HEAD.</param>
    public ClientPermissions GetRequiredPermission(bool isRead) => Access switch
    {
        RouteAccess.Anonymous => ClientPermissions.None,
        RouteAccess.Admin => ClientPermissions.Admin,
        RouteAccess.Write => ClientPermissions.Write,
        _ => isRead ? ClientPermissions.Read : ClientPermissions.Write,
    };
}
