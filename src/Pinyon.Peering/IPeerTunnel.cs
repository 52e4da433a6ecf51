namespace Pinyon.Peering;

/// <summary>
/// Carries a peer connection inside an HTTP/2 connection. The standalone server implements it with gRPC. Two nodes use
/// the tunnel only if both have one.
/// </summary>
/// <remarks>
/// Like TLS, a tunnel only wraps one stream in another. Connecting, authentication, timeouts and connection limits are
/// therefore the same with and without it. The returned streams own the connection, and are usable at once.
/// </remarks>
internal interface IPeerTunnel
{
    /// <summary>Prepares the tunnel. Called once, before the peer port opens.</summary>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>Starts the client side on an authenticated connection, and returns the tunneled stream.</summary>
    Stream Connect(Stream connection);

    /// <summary>Starts the server side on an authenticated connection, and returns the tunneled stream.</summary>
    Stream Accept(Stream connection);
}
