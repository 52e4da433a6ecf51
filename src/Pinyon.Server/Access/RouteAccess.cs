namespace Pinyon.Server.Access;

/// <summary>
/// Specifies which permission a client's bearer token needs for an HTTP route. Applies only when the server is
/// configured with tokens.
/// </summary>
internal enum RouteAccess
{
    /// <summary>GET and HEAD require the read permission, and all other methods require the write permission.</summary>
    ReadOrWrite,

    /// <summary>Every method requires the write permission, because even a GET on this route modifies data.</summary>
    Write,

    /// <summary>Every method requires the admin permission, which allows inspecting and changing the cluster.</summary>
    Admin,

    /// <summary>No token is required, so the route's response must not reveal sensitive information.</summary>
    Anonymous,

    /// <summary>The route serves several operations, and its handler checks the permission for each of them.</summary>
    PerOperation,
}
