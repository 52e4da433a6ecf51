using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.TestKit.Network;

/// <summary>Carries the two sides of a lane without threads, so that it runs in virtual time.</summary>
internal static class InMemoryLane
{
    /// <summary>Opens the client side and reads until the lane ends.</summary>
    /// <param name="lane">The lane.</param>
    /// <param name="stream">Its connection.</param>
    /// <param name="whenRunning">Awaited before received bytes are seen: the process is not frozen.</param>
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

    /// <summary>Serves until the lane ends.</summary>
    public static async Task ServeAsync(PeerPortContext port, Stream stream)
    {
        using var lane = new ServerConnection(port, stream);
        while (lane.Receive(await stream.ReadAsync(lane.ReceiveBuffer)))
        {
        }
    }
}
