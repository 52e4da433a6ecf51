using System.Net.Security;
using System.Net.Sockets;

namespace Pinyon.Peering;

/// <summary>Connects to the port of members, encrypted if there is an identity.</summary>
/// <remarks>Lanes that carry requests connect by themselves: each blocks a thread of its own.</remarks>
internal static class PeerSocket
{
    /// <param name="to">Where the port is.</param>
    /// <param name="identity">Proves who both sides are; null = nothing is encrypted.</param>
    /// <param name="name">The member that has to answer; null = any member will do.</param>
    /// <param name="protocol">What the connection will carry.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    /// <returns>The connection, which ends with the stream.</returns>
    public static async ValueTask<Stream> ConnectAsync(
        HostPort to,
        PeerIdentity? identity,
        string? name,
        SslApplicationProtocol protocol,
        CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        SslStream? encrypted = null;
        try
        {
            await socket.ConnectAsync(to.Host, to.Port, cancellationToken);
            var plain = new NetworkStream(socket, ownsSocket: true);
            if (identity is null) return plain;
            encrypted = new SslStream(plain);
            await encrypted.AuthenticateAsClientAsync(identity.ForClient(name, protocol), cancellationToken);
            return encrypted;
        }
        catch
        {
            encrypted?.Dispose();
            socket.Dispose();
            throw;
        }
    }
}
