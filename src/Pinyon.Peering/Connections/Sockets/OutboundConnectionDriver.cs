namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Drives an <see cref="OutboundConnection"/> over a socket: a temporary thread connects, and an
/// <see cref="IoThread"/> then reads the replies.
/// </summary>
/// <param name="connection">The connection's protocol state.</param>
/// <param name="member">The member to connect to.</param>
/// <param name="options">The connect timeout, credentials, threads and clock.</param>
internal sealed class OutboundConnectionDriver(
    OutboundConnection connection, Member member, PeerConnectionOptions options)
{
    /// <summary>Starts the thread that connects. Tests replace it to simulate a failure to create threads.</summary>
    public Action<ThreadStart> StartThread { get; init; } =
        static run => new Thread(run) { Name = "pinyon connect", IsBackground = true }.UnsafeStart();

    // The application may have blocked the thread pool, so each attempt needs a thread of its own.
    public void Start() => CloseOnError(() => StartThread(() => CloseOnError(Connect)));

    // The next request then tries to open a new connection.
    private void CloseOnError(Action run)
    {
        try
        {
            run();
        }
        catch (Exception exception)
        {
            connection.Close(exception);
        }
    }

    private void Connect()
    {
        ConnectionReader reader = BlockingConnector.Connect(
            member, options with { HandshakeGracePeriod = connection.GracePeriod });
        try
        {
            IoThread thread = options.Threads().Next();
            connection.Writer.IoThread = thread;
            reader.Start(thread, () => DriveAsync(reader));
        }
        catch
        {
            reader.Stream.Dispose();
            throw;
        }
    }

    private async Task DriveAsync(ConnectionReader reader)
    {
        try
        {
            connection.Open(reader.Stream);
            await reader.ReadAllAsync(() => connection.ReceiveBuffer, count => new(connection.Receive(count)));
        }
        catch (Exception exception)
        {
            connection.Close(exception);
        }
    }
}
