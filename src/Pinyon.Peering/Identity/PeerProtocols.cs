using System.Net.Security;
using System.Security.Authentication;

namespace Pinyon.Peering.Identity;

/// <summary>The TLS version and ALPN protocol name that members use to connect to each other.</summary>
internal static class PeerProtocols
{
    // Require TLS 1.3, which encrypts the certificates. All members run this library, so older versions are never
    // needed.
#pragma warning disable CA5398
    public const SslProtocols Tls = SslProtocols.Tls13;
#pragma warning restore CA5398

    /// <summary>The ALPN protocol name of peer connections.</summary>
    public static readonly SslApplicationProtocol PeerConnection = new("pinyon-peer");

    /// <summary>The first byte that an HTTP/2 client sends (RFC 9113, section 3.4).</summary>
    public const byte Http2Start = (byte)'P';

    /// <summary>
    /// The byte with which a client without TLS, and so without ALPN, asks whether a node has a tunnel. The node
    /// answers with <see cref="Http2Start"/> if it has one, or else with zero, and closes the connection.
    /// </summary>
    public const byte TunnelQuery = (byte)'?';

    /// <summary>The first byte that a TLS client sends (RFC 8446, section 5.1).</summary>
    public const byte TlsHandshakeRecord = 22;

    /// <summary>A TLS record with the fatal alert <c>handshake_failure</c> (RFC 8446, section 6).</summary>
    public static ReadOnlySpan<byte> HandshakeFailureAlert => [21, 3, 3, 0, 2, 2, 40];

    /// <summary>Returns the ALPN protocol names that a node offers, the preferred one first.</summary>
    public static List<SslApplicationProtocol> GetOffer(bool hasTunnel) =>
        hasTunnel ? [SslApplicationProtocol.Http2, PeerConnection] : [PeerConnection];
}
