using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>Closes the TLS connections between members whose authentication no longer holds after a reload.</summary>
/// <param name="time">The clock for the time that running requests get to complete.</param>
internal sealed class ConnectionRevoker(TimeProvider time)
{
    // An inbound connection is closed as soon as this node no longer trusts the client's certificate.
    //
    // An outbound connection gets no more requests after any change of this node's credentials (see Peer), and is
    // closed when its running requests have had time to complete. During a rotation, clients have therefore reconnected
    // with the new credential before the old one is withdrawn, and no request fails.

    /// <summary>How long a replaced outbound connection stays open if its server is still trusted.</summary>
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMinutes(1);

    /// <summary>How long a replaced outbound connection stays open if its server is no longer trusted.</summary>
    private static readonly TimeSpan UntrustedDrainTimeout = TimeSpan.FromSeconds(3);

    // The keys are weak, so a connection that closes by itself needs no removal.
    private readonly ConditionalWeakTable<Socket, Authentication> _connections = [];

    /// <summary>Records a connection whose remote certificate <paramref name="credentials"/> have accepted.</summary>
    public void Add(Socket socket, bool isInbound, X509Chain chain, PeerCredentials credentials)
    {
        byte[][] certificates = [.. chain.ChainElements.Select(element => element.Certificate.RawData)];
        _connections.AddOrUpdate(socket, new Authentication(certificates, isInbound) { CheckedWith = credentials });
    }

    /// <summary>Applies the current credentials to all connections. Call it periodically, not concurrently.</summary>
    public void Check(PeerCredentials current)
    {
        foreach ((Socket socket, Authentication authentication) in _connections)
        {
            if (!socket.SafeHandle.IsClosed && MayStayOpen(authentication, current)) continue;
            _connections.Remove(socket);
            ShutDown(socket);
        }
    }

    // Unlike disposal, a shutdown wakes the connection's reader, which then cleans up as after a remote close.
    private static void ShutDown(Socket socket)
    {
        try
        {
            if (!socket.SafeHandle.IsClosed) socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            // The connection has just closed by itself.
        }
    }

    private bool MayStayOpen(Authentication authentication, PeerCredentials current)
    {
        if (authentication.CheckedWith != current)
        {
            authentication.IsTrusted = current.Accepts(authentication.Chain);
            authentication.CheckedWith = current;
            authentication.ReplacedAt ??= time.GetTimestamp();
        }

        if (authentication.IsInbound) return authentication.IsTrusted;
        TimeSpan timeout = authentication.IsTrusted ? DrainTimeout : UntrustedDrainTimeout;
        return authentication.ReplacedAt is not { } replacedAt || time.GetElapsedTime(replacedAt) < timeout;
    }

    /// <summary>The remote certificate chain of one connection, and the result of its latest validation.</summary>
    private sealed record Authentication(byte[][] Chain, bool IsInbound)
    {
        public required PeerCredentials CheckedWith { get; set; }

        public bool IsTrusted { get; set; } = true;

        /// <summary>The timestamp at which the credentials of the handshake were replaced, or null.</summary>
        public long? ReplacedAt { get; set; }
    }
}
