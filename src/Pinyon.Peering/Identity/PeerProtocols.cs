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

    /// <summary>
    /// The ALPN protocol name of framed peer connections. Bulk connections use the standard name of HTTP/2.
    /// </summary>
    public static readonly SslApplicationProtocol PeerConnection = new("pinyon-peer");

    /// <summary>The first byte that a TLS client sends (RFC 8446, section 5.1).</summary>
    public const byte TlsHandshakeRecord = 22;

    /// <summary>A TLS record with the fatal alert <c>handshake_failure</c> (RFC 8446, section 6).</summary>
    public static ReadOnlySpan<byte> HandshakeFailureAlert => [21, 3, 3, 0, 2, 2, 40];
}
