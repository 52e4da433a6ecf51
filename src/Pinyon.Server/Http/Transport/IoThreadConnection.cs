using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Pinyon.Server.Http.Transport;

/// <summary>Presents an <see cref="EpollSocket"/> to Kestrel as a connection, and decides when it closes.</summary>
[SuppressMessage("Usage", "CA2213", Justification = "The token source has no timer, and may still run its callbacks.")]
internal sealed class IoThreadConnection
    : ConnectionContext, IDuplexPipe, ISocketListener, IConnectionSocketFeature, IMemoryPoolFeature
{
    /// <summary>The most unread input that a graceful close discards.</summary>
    private const int MaxDiscardedBytes = 64 << 10;

    private static long _lastId;

    private readonly EpollSocket _socket;
    private readonly SocketPipeReader _input;
    private readonly SocketPipeWriter _output;
    private readonly CancellationTokenSource _inputEnded = new();
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isClosing;

    public IoThreadConnection(EpollSocket socket, MemoryPool<byte> pool, SocketTransportOptions options)
    {
        _socket = socket;
        _input = new SocketPipeReader(socket, pool, options.MaxReadBufferSize.GetValueOrDefault());
        _output = new SocketPipeWriter(socket, pool, options.MaxWriteBufferSize.GetValueOrDefault(), Close);
        MemoryPool = pool;
        Transport = this;
        LocalEndPoint = socket.Socket.LocalEndPoint;
        RemoteEndPoint = socket.Socket.RemoteEndPoint;
        ConnectionClosed = _inputEnded.Token;
        Features.Set(this);
        Features.Set(socket.Thread);
        Features.Set<IConnectionSocketFeature>(this);
        Features.Set<IMemoryPoolFeature>(this);
        socket.Start(this);
    }

    public override string ConnectionId { get; set; } =
        Interlocked.Increment(ref _lastId).ToString(CultureInfo.InvariantCulture);

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get => field ??= new ConnectionItems(); set; }

    public override IDuplexPipe Transport { get; set; }

    public PipeReader Input => _input;

    public PipeWriter Output => _output;

    public SocketPipeReader Reader => _input;

    public SocketPipeWriter Writer => _output;

    public Socket Socket => _socket.Socket;

    public MemoryPool<byte> MemoryPool { get; }

    /// <summary>Returns the connection of a request whose bodies are on the socket unchanged, or else null.</summary>
    public static IoThreadConnection? OfPlainRequest(HttpContext context) =>
        context.Features.Get<ITlsConnectionFeature>() is null && !HttpProtocol.IsHttp2(context.Request.Protocol)
            ? context.Features.Get<IoThreadConnection>()
            : null;

    public void OnReady(SocketEvents events)
    {
        _socket.Record(events);
        if (events.HasFlag(SocketEvents.Writable)) _output.OnWritable();
        if (events.HasFlag(SocketEvents.Readable)) _input.Resume();
        if (events.HasFlag(SocketEvents.Ended)) _ = _inputEnded.CancelAsync();
    }

    public override void Abort(ConnectionAbortedException abortReason) => Close(abortReason);

    /// <summary>Sends the remaining output, and closes the connection. <see cref="Abort"/> ends the wait.</summary>
    public override async ValueTask DisposeAsync()
    {
        await _output.CompleteAsync();
        await _closed.Task;

        // The buffers can be reused only now, when no system call can still write to them.
        _input.ReleaseBuffers();
        await base.DisposeAsync();
    }

    private void Close(Exception? abortReason)
    {
        if (Interlocked.Exchange(ref _isClosing, true)) return;
        if (abortReason is null) CloseGracefully();
        else _socket.Reset();

        _input.End(abortReason);
        _output.End();
        _ = _inputEnded.CancelAsync();
        _closed.SetResult();
    }

    // Closing a socket with unread input would reset it, and drop the last response, such as an error for that input.
    private void CloseGracefully()
    {
        _socket.EndSending();
        Span<byte> discarded = stackalloc byte[4 << 10];
        int remaining = MaxDiscardedBytes;
        while (remaining > 0 && _socket.Receive(discarded) > 0) remaining -= discarded.Length;
        _socket.Dispose();
    }
}
