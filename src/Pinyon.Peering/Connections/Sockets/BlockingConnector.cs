using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Opens the socket of a peer connection with blocking calls, on a temporary thread.</summary>
/// <remarks>Each connection attempt needs a thread of its own, because name lookups block.</remarks>
internal static class BlockingConnector
{
    /// <summary>The number of intervals in the connect timeout. A freeze of this process uses up only one.</summary>
    private const int TimeoutSteps = 4;

    /// <summary>
    /// Connects to a member within the connect timeout, and performs the TLS handshake if an identity is configured.
    /// Uses the tunnel if the member's tunnel has the same protocol. Each connection asks again, because the member may
    /// have restarted.
    /// </summary>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="TimeoutException">The connect timeout expired.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">
    /// The server is not the expected member.
    /// </exception>
    public static ConnectionReader Connect(Member member, PeerConnectionOptions options)
    {
        if (options.Identity is not null) return Connect(member, options, socket => Encrypt(socket, member, options));
        if (options.Tunnel is { } tunnel && Connect(member, options, AskForTunnel) == tunnel.Protocol)
        {
            return Connect(member, options, socket => Tunnel(tunnel, socket, socket));
        }

        return Connect(member, options, static socket => new ConnectionReader(socket, socket));
    }

    /// <summary>Opens a socket and runs <paramref name="handshake"/> on it, both within the connect timeout.</summary>
    private static T Connect<T>(Member member, PeerConnectionOptions options, Func<PeerSocketStream, T> handshake)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        var timeout = new CancellationTokenSource(); // Not disposed, because a timer callback may still be running.
        int steps = 0;
        TimeSpan step = options.ConnectTimeout / TimeoutSteps;
        try
        {
            using (options.Time.CreateTimer(_ => OnStep(), null, step, step))
            {
                Task<IPAddress[]> lookup = options.Resolver.ResolveAsync(member.ConnectAddress.Host, timeout.Token);
                socket.Connect(lookup.GetAwaiter().GetResult(), member.ConnectAddress.Port);
                Interlocked.Add(ref steps, -(int)(options.HandshakeGracePeriod / step));
                return handshake(new PeerSocketStream(socket));
            }
        }
        catch (Exception exception)
        {
            socket.Dispose();
            if (!timeout.IsCancellationRequested) throw;
            throw new TimeoutException(
                $"no connection within {options.ConnectTimeout.TotalSeconds:0.###} s", exception);
        }

        void OnStep()
        {
            if (Interlocked.Increment(ref steps) != TimeoutSteps) return;
            timeout.Cancel();
            socket.Dispose();
        }
    }

    /// <summary>Returns the protocol of the member's tunnel, or other text if the member has no tunnel.</summary>
    private static string AskForTunnel(PeerSocketStream socket)
    {
        using (socket)
        {
            socket.WriteByte(PeerProtocols.TunnelQuery);
            Span<byte> answer = stackalloc byte[PeerProtocols.MaxNameLength];
            int length = socket.ReadAtLeast(answer, answer.Length, throwOnEndOfStream: false);
            if (length == 0) throw new IOException("It has closed the connection");
            return Encoding.UTF8.GetString(answer[..length]);
        }
    }

    private static ConnectionReader Encrypt(PeerSocketStream socket, Member member, PeerConnectionOptions options)
    {
        var encrypted = new SslStream(socket);
        string? name = member.IsAnonymous ? null : member.Name;
        try
        {
            encrypted.AuthenticateAsClient(options.Identity!.CreateClientOptions(socket.Socket, name, options.Tunnel));
        }
        catch (Exception failure)
        {
            options.Identity!.ThrowIfRefused(failure);
            throw;
        }

        return PeerProtocols.HasSelected(encrypted, options.Tunnel)
            ? Tunnel(options.Tunnel, encrypted, socket)
            : new ConnectionReader(encrypted, socket);
    }

    private static ConnectionReader Tunnel(IPeerTunnel tunnel, Stream stream, PeerSocketStream socket)
    {
        socket.IsForTunnel = true;
        return new ConnectionReader(tunnel.Connect(stream), socket: null);
    }
}
