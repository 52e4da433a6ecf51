using System.Net;
using System.Net.Security;
using System.Net.Sockets;

namespace Pinyon.Peering;

/// <summary>
/// Opens connections to another node's peer port asynchronously, with TLS if credentials are configured.
/// </summary>
/// <remarks>
/// Gossip and probes use this class. The long-lived connections for requests do not: each of them connects
/// synchronously on a temporary thread.
/// </remarks>
internal static class PeerSocket
{
    /// <summary>Connects to a peer port and performs the TLS handshake if <paramref name="identity"/> is set.</summary>
    /// <param name="address">The address of the peer port.</param>
    /// <param name="resolver">Resolves the host name of the address.</param>
    /// <param name="identity">The credentials for mutual TLS, or null for an unencrypted connection.</param>
    /// <param name="name">The member name that the server must authenticate as, or null to accept any member.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <returns>A stream that owns the connection.</returns>
    public static async ValueTask<Stream> ConnectAsync(
        HostPort address,
        HostResolver resolver,
        PeerIdentity? identity,
        string? name,
        CancellationToken cancellationToken)
    {
        IPAddress[] resolved = await resolver.ResolveAsync(address.Host, cancellationToken);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        SslStream? encrypted = null;
        try
        {
            await socket.ConnectAsync(resolved, address.Port, cancellationToken);
            var plain = new NetworkStream(socket, ownsSocket: true);
            if (identity is null) return plain;
            encrypted = new SslStream(plain);
            await encrypted.AuthenticateAsClientAsync(
                identity.CreateClientOptions(socket, name, tunnel: null), cancellationToken);
            return encrypted;
        }
        catch (Exception failure)
        {
            encrypted?.Dispose();
            socket.Dispose();
            identity?.ThrowIfRefused(failure);
            throw;
        }
    }
}
