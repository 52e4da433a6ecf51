namespace Pinyon.Peering.Port;

/// <summary>The result of detecting the protocol of a new connection to the peer port.</summary>
internal enum DetectedProtocol
{
    /// <summary>The protocol is not known yet; more bytes must arrive.</summary>
    Unknown,

    /// <summary>A framed peer connection, for small requests.</summary>
    PeerConnection,

    /// <summary>An HTTP/2 bulk connection, for large messages.</summary>
    Http2,

    /// <summary>The client closed the connection before its protocol was known.</summary>
    Closed,
}
