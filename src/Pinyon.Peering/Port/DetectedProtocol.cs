namespace Pinyon.Peering.Port;

/// <summary>The result of detecting the protocol of a new connection to the peer port.</summary>
internal enum DetectedProtocol
{
    /// <summary>The protocol is not known yet; more bytes must arrive.</summary>
    Unknown,

    /// <summary>A peer connection directly over TCP or TLS.</summary>
    PeerConnection,

    /// <summary>A peer connection inside an <see cref="IPeerTunnel"/>.</summary>
    Http2,

    /// <summary>The client has closed the connection, or has received its only answer.</summary>
    Closed,
}
