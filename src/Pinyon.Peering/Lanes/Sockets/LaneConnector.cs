using System.Net.Security;
using System.Net.Sockets;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>Opens the socket of a peer connection with blocking calls, on the connection's dedicated thread.</summary>
internal static class LaneConnector
{
    /// <summary>
    /// Connects to a member within the connect timeout, and performs the TLS handshake if an identity is configured.
    /// </summary>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="TimeoutException">The connect timeout expired.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">
    /// The server is not the expected member.
    /// </exception>
    public static Stream Connect(Member member, LaneOptions options)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        bool isLate = false;
        try
        {
            using (options.Time.CreateTimer(_ => GiveUp(), null, options.ConnectTimeout, Timeout.InfiniteTimeSpan))
            {
                socket.Connect(member.Address.Host, member.Address.Port);
                var stream = new LaneStream(socket);
                return options.Identity is null ? stream : Encrypt(stream, member, options.Identity);
            }
        }
        catch (Exception fault)
        {
            socket.Dispose();
            if (!Volatile.Read(ref isLate)) throw;
            throw new TimeoutException($"no connection within {options.ConnectTimeout.TotalSeconds:0.###} s", fault);
        }

        void GiveUp()
        {
            Volatile.Write(ref isLate, true);
            socket.Dispose();
        }
    }

    private static SslStream Encrypt(LaneStream stream, Member member, PeerIdentity identity)
    {
        var encrypted = new SslStream(stream);
        encrypted.AuthenticateAsClient(identity.ForClient(member.Name, PeerProtocols.Lane));
        return encrypted;
    }
}
