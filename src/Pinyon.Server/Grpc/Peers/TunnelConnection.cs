using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Grpc.Peers;

/// <summary>
/// Presents an HTTP/2 connection that the peer port has accepted and authenticated to Kestrel. The connection carries
/// one gRPC call, to which it is available as a feature.
/// </summary>
internal sealed class TunnelConnection : DefaultConnectionContext, IDuplexPipe
{
    private readonly Stream _stream;

    // Signals that the connection has closed. This source replaces the one in the base class, which is cancelled on the
    // thread pool and crashes the process if it has been disposed by then. This source is never disposed; it has
    // neither a timer nor a wait handle, so nothing leaks.
    private readonly CancellationTokenSource _closed = new();
    private bool _hasCall;

    /// <summary>Wraps a stream as a Kestrel connection.</summary>
    /// <param name="stream">The connection's plaintext stream, which is disposed with this object.</param>
    /// <param name="close">Called when <see cref="Call"/> is disposed. Must abort this connection soon.</param>
    public TunnelConnection(Stream stream, Action<TunnelConnection> close)
    {
        _stream = stream;
        Input = PipeReader.Create(
            stream, new(bufferSize: ChunkStream.MaxChunkBytes, leaveOpen: true, useZeroByteReads: true));
        Output = PipeWriter.Create(stream, new(minimumBufferSize: ChunkStream.MaxChunkBytes, leaveOpen: true));

        // Show Kestrel one call at a time, so that a flood of calls ends at the second one.
        Transport = new ThrottledHttp2Transport(this, new Http2CallLimiter(1).AddConnection(), new(this));
        ConnectionClosed = _closed.Token;
        Call = new ChunkStream { OnDisposed = () => close(this) };
        Features.Set(this);
    }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    /// <summary>The bytes of the connection's call.</summary>
    public ChunkStream Call { get; }

    /// <summary>Whether the client has started a call.</summary>
    public bool HasCall => Volatile.Read(ref _hasCall);

    /// <summary>Records that the client has started a call. Returns false if it is not the first.</summary>
    public bool TryStartCall() => !Interlocked.Exchange(ref _hasCall, true);

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _stream.Dispose();
        _ = _closed.CancelAsync();
        Call.Dispose();
    }

    public override ValueTask DisposeAsync()
    {
        Abort();
        return base.DisposeAsync();
    }
}
