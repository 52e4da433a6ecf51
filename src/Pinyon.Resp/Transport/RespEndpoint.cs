using System.Net;
using System.Net.Security;

namespace Pinyon.Resp.Transport;

/// <summary>The settings of one port for Redis clients.</summary>
/// <param name="Address">The address and port on which to listen.</param>
internal sealed record RespEndpoint(IPEndPoint Address)
{
    /// <summary>Whether the port is for cluster-aware clients, which are redirected to the owner of a key.</summary>
    public bool IsClusterMode { get; init; }

    /// <summary>Returns the TLS settings for a new connection, or is null if the port is unencrypted.</summary>
    public Func<SslServerAuthenticationOptions>? Tls { get; init; }

    /// <summary>Whether to use .NET's sockets even where epoll is available. TLS always uses them.</summary>
    public bool IsPortable { get; init; }
}
