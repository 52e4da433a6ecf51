namespace Pinyon.Advanced;

/// <summary>
/// Carries the requests between nodes inside another protocol, such as gRPC or WebSocket. Register an implementation
/// as a singleton service, with the node's service key if the node has one.
/// </summary>
/// <remarks>
/// <para>
/// Like TLS, a tunnel only wraps one stream in another. Pinyon first opens the connection, directly to the member's
/// peer port, so a tunnel cannot pass an HTTP proxy. TLS, timeouts and connection limits are the same with and without
/// a tunnel. Unlike other peer connections, a tunnel needs the thread pool, and stalls while that pool is blocked.
/// </para>
/// <para>
/// Gossip and probes never use the tunnel, and two nodes use plain TCP unless their tunnels have the same
/// <see cref="Protocol"/>. A tunnel therefore cannot restrict access to the cluster.
/// </para>
/// <para>
/// <see cref="Connect"/> and <see cref="Accept"/> must return at once, so the returned stream finishes any handshake
/// before its first read or write. Pinyon calls that stream's asynchronous methods, one read and one write at a time,
/// and never flushes it. The methods run on threads that all connections share, and must not block. Disposing the
/// stream, from any thread, must dispose the connection and end the pending read and write.
/// </para>
/// </remarks>
/// <example>
/// <code>builder.Services.AddSingleton&lt;IPeerTunnel, WebSocketTunnel&gt;();</code>
/// </example>
public interface IPeerTunnel
{
    /// <summary>The name by which two nodes agree on this tunnel: an ALPN name of 1 to 255 bytes in UTF-8.</summary>
    string Protocol { get; }

    /// <summary>
    /// The first byte that the client side sends, by which a peer port without TLS recognizes the tunnel. The port
    /// reserves <c>'p'</c>, <c>'?'</c> and 22.
    /// </summary>
    byte FirstByte { get; }

    /// <summary>Prepares the server side. Called once, before the peer port opens, if the node has that port.</summary>
    /// <param name="cancellationToken">Cancelled if the node stops during its start.</param>
    Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts the client side of the tunnel, and returns the stream inside it.</summary>
    /// <param name="connection">The connection that this node has opened, inside TLS if the cluster uses TLS.</param>
    Stream Connect(Stream connection);

    /// <summary>Starts the server side of the tunnel, and returns the stream inside it.</summary>
    /// <param name="connection">
    /// The connection that the peer port has accepted, including its <see cref="FirstByte"/>. Without TLS, the client
    /// can be anyone, so limit the bytes that a handshake may use.
    /// </param>
    Stream Accept(Stream connection);
}
