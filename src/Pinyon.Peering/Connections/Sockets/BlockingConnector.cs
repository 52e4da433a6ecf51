using System.Net.Security;
using System.Net.Sockets;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Opens the socket of a peer connection with blocking calls, on the connection's dedicated thread.</summary>
internal static class BlockingConnector
{
    /// <summary>
    /// Connects to a member within the connect timeout, and performs the TLS handshake if an identity is configured.
    /// </summary>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="TimeoutException">The connect timeout expired.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">
    /// The server is not the expected member.
    /// </exception>
    public static ConnectionReader Connect(Member member, PeerConnectionOptions options)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        bool timedOut = false;
        try
        {
            using (options.Time.CreateTimer(_ => OnTimeout(), null, options.ConnectTimeout, Timeout.InfiniteTimeSpan))
            {
                socket.Connect(member.Address.Host, member.Address.Port);
                var stream = new PollingSocketStream(socket);
                Stream plaintext = options.Identity is null ? stream : Encrypt(stream, member, options.Identity);
                return new ConnectionReader(stream, plaintext);
            }
        }
        catch (Exception exception)
        {
            socket.Dispose();
            if (!Volatile.Read(ref timedOut)) throw;
            throw new TimeoutException(
                $"no connection within {options.ConnectTimeout.TotalSeconds:0.###} s", exception);
        }

        void OnTimeout()
        {
            Volatile.Write(ref timedOut, true);
            socket.Dispose();
        }
    }

    private static SslStream Encrypt(PollingSocketStream stream, Member member, PeerIdentity identity)
    {
        var encrypted = new SslStream(stream);
        encrypted.AuthenticateAsClient(
            identity.CreateClientOptions(stream.Socket, member.Name, PeerProtocols.PeerConnection));
        return encrypted;
    }
}
