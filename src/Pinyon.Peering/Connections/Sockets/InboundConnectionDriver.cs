using System.Net;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Drives an <see cref="InboundConnection"/> over a socket: a dedicated thread reads the requests and executes most of
/// them inline. The connection has no thread while it is idle (see <see cref="ConnectionReader"/>).
/// </summary>
internal sealed class InboundConnectionDriver : IDisposable
{
    private readonly ConnectionReader _reader;
    private readonly ReadOnlyMemory<byte> _initialBytes;
    private readonly InboundConnection _connection;
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates the driver for an accepted connection.</summary>
    /// <param name="context">The services that all connections of the peer port share.</param>
    /// <param name="reader">Reads the connection's stream, which is disposed when the connection closes.</param>
    /// <param name="initialBytes">The bytes that the listener has already read from the stream.</param>
    public InboundConnectionDriver(PeerPortContext context, ConnectionReader reader, ReadOnlyMemory<byte> initialBytes)
    {
        _reader = reader;
        _initialBytes = initialBytes;
        _connection = new InboundConnection(context, reader.Stream);
        _connection.Multiplexer.Writer.StartThread = ConnectionThread.Start;
    }

    /// <summary>The client's address.</summary>
    public EndPoint? RemoteEndPoint { get; init; }

    /// <summary>
    /// The function that runs its first argument on a new thread, and calls its second argument if the first throws.
    /// </summary>
    public Action<Action, Action<Exception>> StartThread { get; init; } = ConnectionThread.Start;

    /// <inheritdoc cref="ConnectionReader.IsTunneled"/>
    public bool IsTunneled => _reader.IsTunneled;

    /// <inheritdoc cref="InboundConnection.IsAddressedByName"/>
    public bool IsAddressedByName => _connection.IsAddressedByName;

    /// <inheritdoc cref="InboundConnection.HasClientRole"/>
    public bool HasClientRole => _connection.HasClientRole;

    /// <summary>
    /// A task that completes when the connection has closed and is no longer read. The task never faults.
    /// </summary>
    public Task Completion => _completion.Task;

    /// <summary>Starts the thread that reads and handles requests. Throws if no thread can be created.</summary>
    public void Start() => StartThread(Serve, _ => EndReading());

    /// <inheritdoc cref="InboundConnection.DrainAsync"/>
    public Task DrainAsync() => _connection.DrainAsync();

    /// <summary>Closes the connection. The reading thread exits shortly afterwards.</summary>
    public void Dispose() => _connection.Dispose();

    /// <summary>Starts a new reading thread if requests have occupied the current one since the last call.</summary>
    public void ReplaceThreadIfBlocked()
    {
        if (_connection.Runner.TryReplaceThread()) ContinueOnNewThread(TakeOver);
    }

    private void TakeOver()
    {
        if (_connection.ProcessReceived()) RunReadLoop();
        else EndReading();
    }

    private void Serve()
    {
        _initialBytes.CopyTo(_connection.ReceiveBuffer);
        bool isOpen = _initialBytes.IsEmpty || _connection.Receive(_initialBytes.Length);
        if (isOpen) RunReadLoop();
        else EndReading();
    }

    private void RunReadLoop()
    {
        Action resume = () => ContinueOnNewThread(RunReadLoop);
        while (_reader.TryRead(_connection.ReceiveBuffer, resume, out int count))
        {
            if (_connection.Receive(count)) continue;
            EndReading();
            return;
        }
    }

    private void ContinueOnNewThread(Action read)
    {
        try
        {
            StartThread(read, _ => EndReading());
        }
        catch (Exception exception)
        {
            // A member connects again, and the listener then frees a thread for it.
            _connection.Close($"No thread could be started for the connection: {exception.Message}");
            EndReading();
        }
    }

    private void EndReading()
    {
        if (_connection.Runner.IsThreadReplaced)
        {
            _connection.Runner.RunQueued();
            return;
        }

        _connection.Dispose();
        _connection.ReleaseBuffer();
        _completion.TrySetResult();
    }
}
