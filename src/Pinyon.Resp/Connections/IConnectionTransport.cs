using System.Buffers;
using System.Net;

namespace Pinyon.Resp.Connections;

/// <summary>
/// The byte stream of one client. No member blocks: the transport sets a <see cref="ConnectionSignal"/> when a call
/// that made no progress is worth repeating. Only one thread at a time calls it.
/// </summary>
internal interface IConnectionTransport : IDisposable
{
    /// <summary>The result of <see cref="Receive"/> or <see cref="Send"/> when that direction has ended.</summary>
    const int Ended = EpollSocket.Ended;

    EndPoint? RemoteEndPoint { get; }

    EndPoint? LocalEndPoint { get; }

    /// <summary>False if <see cref="Receive"/> would return 0, so that it needs no buffer and no system call.</summary>
    bool CanReceive { get; }

    void Start(ConnectionSignal signal);

    /// <summary>Copies received bytes. Returns their number, which may be 0, or <see cref="Ended"/>.</summary>
    int Receive(Span<byte> buffer);

    /// <summary>
    /// Sends the first of the given bytes. Returns how many were sent, which may be 0, or <see cref="Ended"/>. The next
    /// call must start with the bytes that were not sent.
    /// </summary>
    int Send(ReadOnlySpan<byte> bytes);

    /// <summary>Sends a head and a value together, or returns 0 if the value must be buffered first.</summary>
    int SendSegments(ReadOnlySpan<byte> head, in ReadOnlySequence<byte> value) => 0;

    /// <summary>
    /// Returns true if the connection should wait for its signal before it sends, because the transport first runs
    /// other connections that are ready.
    /// </summary>
    bool TryDeferSend() => false;

    /// <summary>Tells the client that no more bytes follow. Receiving remains possible.</summary>
    void EndSending();
}
