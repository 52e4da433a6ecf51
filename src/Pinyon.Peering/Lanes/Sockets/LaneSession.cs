using System.Net;
using Pinyon.Peering.Lanes.Serving;

namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>
/// Drives a <see cref="LaneService"/> over a socket: a dedicated thread reads the requests and executes most of them
/// inline.
/// </summary>
internal sealed class LaneSession : IDisposable
{
    private readonly Stream _stream;
    private readonly ReadOnlyMemory<byte> _begin;
    private readonly LaneService _lane;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates the driver for an accepted connection.</summary>
    /// <param name="port">The services that all connections of the peer port share.</param>
    /// <param name="stream">The connection's stream, which is disposed when the connection closes.</param>
    /// <param name="begin">The bytes that the listener has already read from the stream.</param>
    public LaneSession(LanePort port, Stream stream, ReadOnlyMemory<byte> begin)
    {
        _stream = stream;
        _begin = begin;
        _lane = new LaneService(port, _stream);
    }

    /// <summary>The client's address.</summary>
    public EndPoint? From { get; init; }

    /// <summary>
    /// A task that completes when the connection has closed and its thread has finished. The task never faults.
    /// </summary>
    public Task Ended => _ended.Task;

    /// <summary>Starts the thread that reads and handles requests.</summary>
    /// <param name="startThread">
    /// Runs its first argument on a new thread, and calls its second argument if the first one throws.
    /// </param>
    public void Start(Action<Action, Action<Exception>> startThread) => startThread(Serve, _ => End());

    /// <summary>Closes the connection. The reading thread exits shortly afterwards.</summary>
    public void Dispose() => _lane.Dispose();

    private void Serve()
    {
        _begin.CopyTo(_lane.Free);
        bool isOpen = _begin.IsEmpty || _lane.Receive(_begin.Length);
        while (isOpen) isOpen = _lane.Receive(_stream.Read(_lane.Free.Span));
        End();
    }

    private void End()
    {
        _lane.Dispose();
        _lane.Release();
        _ended.TrySetResult();
    }
}
