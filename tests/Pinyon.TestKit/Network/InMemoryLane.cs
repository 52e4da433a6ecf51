using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.TestKit.Network;

/// <summary>
/// Drives both sides of a peer connection without threads, so that the connection runs in virtual time.
/// </summary>
internal static class InMemoryLane
{
    /// <summary>Opens the client side and reads until the connection closes.</summary>
    /// <param name="lane">The client side of the peer connection.</param>
    /// <param name="stream">The underlying stream.</param>
    /// <param name="whenRunning">
    /// Awaited before received bytes are processed. Completes when the process is not frozen.
    /// </param>
    public static async Task CarryAsync(ClientConnection lane, Stream stream, Func<Task>? whenRunning = null)
    {
        lane.Open(stream);
        while (!lane.IsClosed)
        {
            int count = await stream.ReadAsync(lane.ReceiveBuffer);
            if (whenRunning is not null) await whenRunning();
            lane.Receive(count, static call => call.Complete());
        }
    }

    /// <summary>Runs the server side until the connection closes.</summary>
    public static async Task ServeAsync(PeerPortContext port, Stream stream)
    {
        using var lane = new ServerConnection(port, stream);
        while (lane.Receive(await stream.ReadAsync(lane.ReceiveBuffer)))
        {
        }
    }
}
