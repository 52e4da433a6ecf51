namespace Pinyon.Server.Access;

/// <summary>
/// Specifies which permission a client's bearer token needs for an HTTP route. Applies only when the server is
/// configured with tokens.
/// </summary>
internal enum Audience
{
    /// <summary>GET and HEAD require the read permission, and all other methods require the write permission.</summary>
    Clients,

    /// <summary>Every method requires the write permission, because even a GET on this route modifies data.</summary>
    Writers,

    /// <summary>Every method requires the admin permission, which allows inspecting and changing the cluster.</summary>
    Operators,

    /// <summary>No token is required, so the route's response must not reveal sensitive information.</summary>
    Everybody,
}
