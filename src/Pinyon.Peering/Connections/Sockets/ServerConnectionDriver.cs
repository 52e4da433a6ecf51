using System.Net;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Drives a <see cref="ServerConnection"/> over a socket: a dedicated thread reads the requests and executes most of
/// them inline.
/// </summary>
internal sealed class ServerConnectionDriver : IDisposable
{
    private readonly Stream _stream;
    private readonly ReadOnlyMemory<byte> _initialBytes;
    private readonly ServerConnection _connection;
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates the driver for an accepted connection.</summary>
    /// <param name="context">The services that all connections of the peer port share.</param>
    /// <param name="stream">The connection's stream, which is disposed when the connection closes.</param>
    /// <param name="initialBytes">The bytes that the listener has already read from the stream.</param>
    public ServerConnectionDriver(PeerPortContext context, Stream stream, ReadOnlyMemory<byte> initialBytes)
    {
        _stream = stream;
        _initialBytes = initialBytes;
        _connection = new ServerConnection(context, _stream);
    }

    /// <summary>The client's address.</summary>
    public EndPoint? RemoteEndPoint { get; init; }

    /// <inheritdoc cref="ServerConnection.IsAddressedByName"/>
    public bool IsAddressedByName => _connection.IsAddressedByName;

    /// <summary>
    /// A task that completes when the connection has closed and its thread has finished. The task never faults.
    /// </summary>
    public Task Completion => _completion.Task;

    /// <summary>Starts the thread that reads and handles requests.</summary>
    /// <param name="startThread">
    /// Runs its first argument on a new thread, and calls its second argument if the first one throws.
    /// </param>
    public void Start(Action<Action, Action<Exception>> startThread) => startThread(Serve, _ => Complete());

    /// <summary>Closes the connection. The reading thread exits shortly afterwards.</summary>
    public void Dispose() => _connection.Dispose();

    private void Serve()
    {
        _initialBytes.CopyTo(_connection.ReceiveBuffer);
        bool isOpen = _initialBytes.IsEmpty || _connection.Receive(_initialBytes.Length);
        while (isOpen) isOpen = _connection.Receive(_stream.Read(_connection.ReceiveBuffer.Span));
        Complete();
    }

    private void Complete()
    {
        _connection.Dispose();
        _connection.ReleaseBuffer();
        _completion.TrySetResult();
    }
}
