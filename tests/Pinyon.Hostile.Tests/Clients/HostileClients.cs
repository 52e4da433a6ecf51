using System.Net;
using System.Net.Sockets;

namespace Pinyon.Hostile.Tests.Clients;

/// <summary>Opens many connections of one <see cref="HostileKind"/>, and holds them open until disposed.</summary>
internal sealed class HostileClients : IDisposable
{
    /// <summary>
    /// The receive buffer size in bytes. It is small so that a client that never reads soon blocks the server's writes.
    /// </summary>
    private const int ReceiveBufferBytes = 4 << 10;

    /// <summary>
    /// The source address of loopback connections. It differs from the members' address, except on macOS, which has
    /// only one loopback address.
    /// </summary>
    private static readonly IPEndPoint SourceEndpoint =
        new(OperatingSystem.IsMacOS() ? IPAddress.Loopback : IPAddress.Parse("127.0.0.66"), 0);

    private readonly List<Socket> _sockets = [];

    /// <summary>The number of connections that were established. The node may have closed some of them since.</summary>
    public int Opened => _sockets.Count;

    /// <summary>Opens connections one after another, and sends the bytes of <paramref name="kind"/> on each.</summary>
    /// <param name="kind">The behavior of the connections.</param>
    /// <param name="address">The address of the node.</param>
    /// <param name="count">The number of connections to attempt.</param>
    /// <param name="perSecond">The maximum number of attempts per second.</param>
    /// <param name="cancellationToken">Stops opening further connections.</param>
    public async Task OpenAsync(
        HostileKind kind, IPEndPoint address, int count, int perSecond, CancellationToken cancellationToken)
    {
        long began = TimeProvider.System.GetTimestamp();
        for (int i = 0; i < count; i++)
        {
            TimeSpan early = TimeSpan.FromSeconds(i / (double)perSecond) - TimeProvider.System.GetElapsedTime(began);
            if (early.TotalMilliseconds >= 1) await Task.Delay(early, TimeProvider.System, cancellationToken);

            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = ReceiveBufferBytes };
            try
            {
                if (IPAddress.IsLoopback(address.Address)) socket.Bind(SourceEndpoint);
                await socket.ConnectAsync(address, cancellationToken);
                _sockets.Add(socket);
                _ = SendAsync(socket, kind);
            }
            catch (SocketException)
            {
                socket.Dispose(); // The node is expected to refuse connections at some point.
            }
        }
    }

    public void Dispose() => _sockets.ForEach(static socket => socket.Dispose());

    private static async Task SendAsync(Socket socket, HostileKind kind)
    {
        try
        {
            await using var stream = new NetworkStream(socket, ownsSocket: false);
            await stream.WriteAsync(kind.Bytes);
            for (int i = 0; i < kind.Repeats; i++) await stream.WriteAsync(kind.RepeatedBytes);
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            // The node has closed the connection, or the run is over.
        }
    }
}
