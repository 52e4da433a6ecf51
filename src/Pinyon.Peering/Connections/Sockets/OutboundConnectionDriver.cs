namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Drives an <see cref="OutboundConnection"/> over a socket: a dedicated thread connects, reads replies and completes
/// the pending requests. The connection has no thread while it is idle (see <see cref="ConnectionReader"/>).
/// </summary>
/// <param name="connection">The connection's protocol state.</param>
/// <param name="member">The member to connect to.</param>
/// <param name="options">The connect timeout, credentials and clock.</param>
/// <param name="watchdog">Detects continuations that block the reading thread.</param>
internal sealed class OutboundConnectionDriver(
    OutboundConnection connection, Member member, PeerConnectionOptions options, ReadLoopWatchdog watchdog)
{
    private ConnectionReader? _reader;

    /// <summary>
    /// The function that starts a reading thread. Tests replace it to simulate a failure to create threads.
    /// </summary>
    public Action<Action, Action<Exception>> StartThread { get; init; } = ConnectionThread.Start;

    public void Start() => RunOnNewThread(Connect);

    // Runs the action on a new thread. If the process cannot create another thread, closes this connection instead of
    // throwing. The next request then tries to open a new connection.
    private void RunOnNewThread(Action run)
    {
        try
        {
            StartThread(run, connection.Close);
        }
        catch (Exception exception)
        {
            connection.Close(exception);
        }
    }

    private void Connect()
    {
        _reader = BlockingConnector.Connect(member, options);
        connection.Writer.StartThread = StartThread;
        connection.Open(_reader.Stream);
        RunReadLoop();
    }

    private void RunReadLoop()
    {
        var coalescer = new WriteCoalescer();

        // Give the read loop the system clock, even if the options have another clock. The loop measures how long a
        // real thread is blocked, which requires real time.
        var loop = new ReadLoop(watchdog, () => ReplaceBlockedReader(coalescer), TimeProvider.System);
        watchdog.Add(loop);
        try
        {
            Action<ICompletion> onReply = loop.Add;
            Action resume = () => RunOnNewThread(RunReadLoop);
            bool isCurrentReader = true;
            while (isCurrentReader && !connection.IsClosed)
            {
                coalescer.Flush();
                if (!_reader!.TryRead(connection.ReceiveBuffer, resume, out int count)) return;
                coalescer.Begin();
                connection.Receive(count, onReply);
                isCurrentReader = loop.CompleteBatch();
            }
        }
        finally
        {
            coalescer.Flush();
            watchdog.Remove(loop);
            loop.Stop();
        }
    }

    private void ReplaceBlockedReader(WriteCoalescer blockedCoalescer)
    {
        RunOnNewThread(RunReadLoop);
        blockedCoalescer.Flush();
    }
}
