using System.Net.Security;
using System.Net.Sockets;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>Connects within the timeout, using only blocking calls: the lane has a thread of its own.</summary>
internal static class LaneConnector
{
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="TimeoutException">There was none in time.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">Another one answered.</exception>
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
