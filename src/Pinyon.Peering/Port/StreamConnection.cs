using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Peering.Port;

/// <summary>
/// Adapts an authenticated TLS stream to a Kestrel connection, so that Kestrel reads and writes plaintext.
/// </summary>
internal sealed class StreamConnection : DefaultConnectionContext, IDuplexPipe
{
    private readonly Stream _stream;

    // Signals that the connection has closed. This source replaces the one in the base class, which is cancelled on the
    // thread pool and crashes the process if it has been disposed by then. This source is never disposed; it has
    // neither a timer nor a wait handle, so nothing leaks.
    private readonly CancellationTokenSource _closed = new();

    /// <summary>Wraps a stream as a Kestrel connection.</summary>
    /// <param name="stream">The connection's stream, which is disposed with this object.</param>
    /// <param name="remoteEndPoint">The client's address.</param>
    public StreamConnection(Stream stream, IPEndPoint? remoteEndPoint)
        : base(Guid.NewGuid().ToString("N"))
    {
        _stream = stream;
        Input = PipeReader.Create(stream, new StreamPipeReaderOptions(leaveOpen: true));
        Output = PipeWriter.Create(stream, new StreamPipeWriterOptions(leaveOpen: true));
        Transport = this;
        RemoteEndPoint = remoteEndPoint;
        ConnectionClosed = _closed.Token;
    }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _stream.Dispose();
        _ = _closed.CancelAsync();
    }

    public override async ValueTask DisposeAsync()
    {
        await _stream.DisposeAsync();
        await base.DisposeAsync();
    }
}
