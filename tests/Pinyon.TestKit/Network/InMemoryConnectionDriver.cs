using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.TestKit.Network;

/// <summary>
/// Drives both sides of a peer connection without threads, so that the connection runs in virtual time.
/// </summary>
internal static class InMemoryConnectionDriver
{
    /// <summary>Opens the client side and reads until the connection closes.</summary>
    /// <param name="connection">The client side of the peer connection.</param>
    /// <param name="stream">The underlying stream.</param>
    /// <param name="whenRunning">
    /// Awaited before received bytes are processed. Completes when the process is not frozen.
    /// </param>
    public static async Task RunClientAsync(
        OutboundConnection connection, Stream stream, Func<Task>? whenRunning = null)
    {
        connection.Open(stream);
        while (!connection.IsClosed)
        {
            int count = await stream.ReadAsync(connection.ReceiveBuffer);
            if (whenRunning is not null) await whenRunning();
            connection.Receive(count);
        }
    }

    /// <summary>Runs the server side until the connection closes.</summary>
    public static Task ServeAsync(PeerPortContext port, Stream stream) =>
        ServeAsync(new InboundConnection(port, stream), stream);

    /// <inheritdoc cref="ServeAsync(PeerPortContext, Stream)"/>
    public static async Task ServeAsync(InboundConnection server, Stream stream)
    {
        using InboundConnection connection = server;
        while (connection.Receive(await stream.ReadAsync(connection.ReceiveBuffer)))
        {
        }
    }
}
