using System.Net;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Drives an <see cref="InboundConnection"/> over a socket: an <see cref="IoThread"/> reads the requests, and executes
/// the brief ones inline.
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
    }

    /// <summary>The client's address.</summary>
    public EndPoint? RemoteEndPoint { get; init; }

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

    /// <summary>Starts to read and handle requests.</summary>
    public void Start(IoThread thread)
    {
        _connection.Multiplexer.Writer.IoThread = thread;
        _reader.Start(thread, DriveAsync);
    }

    /// <inheritdoc cref="InboundConnection.DrainAsync"/>
    public Task DrainAsync() => _connection.DrainAsync();

    /// <summary>Closes the connection. <see cref="Completion"/> follows shortly afterwards.</summary>
    public void Dispose() => _connection.Dispose();

    private async Task DriveAsync()
    {
        try
        {
            _initialBytes.CopyTo(_connection.ReceiveBuffer);
            bool isOpen = _initialBytes.IsEmpty || await ReceiveAsync(_initialBytes.Length);
            if (isOpen) await _reader.ReadAllAsync(() => _connection.ReceiveBuffer, ReceiveAsync);
        }
        catch (OutOfMemoryException)
        {
            _connection.Close("This node's heap is full. Lower --memory, or add memory.");
        }
        catch (Exception)
        {
            // A reset, a TLS error and a disposed stream all end the connection. A member connects again.
        }

        _connection.Dispose();
        _connection.ReleaseBuffer();
        _completion.TrySetResult();
    }

    private async ValueTask<bool> ReceiveAsync(int count)
    {
        bool isOpen = _connection.Receive(count);
        while (isOpen && _connection.IsPaused)
        {
            await Task.Yield();
            isOpen = _connection.Resume();
        }

        return isOpen;
    }
}
