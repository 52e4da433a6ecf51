using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Text;

namespace Pinyon.Peering.Identity;

/// <summary>The cipher suites and ALPN protocol name that members use to connect to each other.</summary>
internal static class PeerProtocols
{
    /// <summary>The ALPN protocol name of peer connections.</summary>
    public static readonly SslApplicationProtocol PeerConnection = new("pinyon-peer");

    /// <summary>The maximum length of an ALPN protocol name in bytes (RFC 7301, section 3.1).</summary>
    public const int MaxNameLength = 255;

    /// <summary>
    /// The byte with which a client without TLS, and so without ALPN, asks whether a node has a tunnel. The node
    /// answers with <see cref="IPeerTunnel.Protocol"/> if it has one, or else with zero, and closes the connection.
    /// </summary>
    public const byte TunnelQuery = (byte)'?';

    /// <summary>The first byte of a hello message, with which a client starts a peer connection.</summary>
    public const byte HelloStart = (byte)'p';

    /// <summary>The first byte that a TLS client sends (RFC 8446, section 5.1).</summary>
    public const byte TlsHandshakeRecord = 22;

    /// <summary>A TLS record with the fatal alert <c>handshake_failure</c> (RFC 8446, section 6).</summary>
    public static ReadOnlySpan<byte> HandshakeFailureAlert => [21, 3, 3, 0, 2, 2, 40];

    /// <summary>
    /// Returns whether a cipher suite has forward secrecy and authenticated encryption. TLS 1.2 also has suites without
    /// them, and on Windows a process cannot choose which suites it offers.
    /// </summary>
    public static bool IsAllowed(TlsCipherSuite suite) => suite
        is (>= TlsCipherSuite.TLS_AES_128_GCM_SHA256 and <= TlsCipherSuite.TLS_AES_128_CCM_SHA256) // TLS 1.3
        or TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
        or TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
        or TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256
        or TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
        or TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
        or TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256;

    /// <summary>Returns the ALPN protocol names that a node offers, the preferred one first.</summary>
    public static List<SslApplicationProtocol> GetOffer(IPeerTunnel? tunnel) =>
        tunnel is null ? [PeerConnection] : [new(tunnel.Protocol), PeerConnection];

    /// <summary>Returns whether the TLS handshake of <paramref name="stream"/> has selected the tunnel.</summary>
    public static bool HasSelected(SslStream stream, [NotNullWhen(true)] IPeerTunnel? tunnel) =>
        tunnel is not null && stream.NegotiatedApplicationProtocol == new SslApplicationProtocol(tunnel.Protocol);

    /// <summary>Returns why a peer port could not recognize a tunnel's connections, or null if it can.</summary>
    public static string? Validate(IPeerTunnel tunnel)
    {
        string type = tunnel.GetType().Name;
        int nameLength = Encoding.UTF8.GetByteCount(tunnel.Protocol ?? "");
        if (nameLength is 0 or > MaxNameLength || tunnel.Protocol == PeerConnection.ToString())
        {
            return $"{type}.Protocol must have 1 to {MaxNameLength} bytes, and differ from '{PeerConnection}'.";
        }

        bool isReserved = tunnel.FirstByte is TunnelQuery or TlsHandshakeRecord or HelloStart;
        return isReserved ? $"{type}.FirstByte must not be 'p', '?' or 22, which the peer port reserves." : null;
    }
}
