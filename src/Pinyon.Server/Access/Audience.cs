namespace Pinyon.Server.Access;

/// <summary>The clients that may use a route, if the node has tokens.</summary>
internal enum Audience
{
    /// <summary>GET and HEAD need the right to read, other methods the right to write.</summary>
    Clients,

    /// <summary>All methods need the right to write: GET changes something too.</summary>
    Writers,

    /// <summary>Needs the right to see and change the cluster.</summary>
    Operators,

    /// <summary>Needs no token, so the answer must not reveal anything.</summary>
    Everybody,
}
