using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Grpc.Peers;

/// <summary>Passes the HTTP/2 connections of the peer port to Kestrel, which opens no socket of its own.</summary>
/// <param name="time">The clock for <see cref="LingerTimeout"/>.</param>
internal sealed class TunnelListener(TimeProvider time) : IConnectionListenerFactory, IConnectionListener
{
    /// <summary>
    /// How long a connection stays open after this node has ended its call. The client needs that time to receive the
    /// last bytes, such as the reason for a rejection.
    /// </summary>
    public static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of connections that stay open after their calls. Others close at once.</summary>
    private const int MaxLingering = 64;

    private const int MaxQueuedConnections = 1_000;

    private readonly Channel<TunnelConnection> _queue = Channel.CreateBounded<TunnelConnection>(MaxQueuedConnections);
    private int _lingering;

    /// <summary>A placeholder, because Kestrel requires an address.</summary>
    public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 0);

    /// <summary>Queues a connection for Kestrel, and returns the bytes of the call that its client starts.</summary>
    public Stream Add(Stream stream)
    {
        var connection = new TunnelConnection(stream, ended => _ = CloseAsync(ended));
        if (!_queue.Writer.TryWrite(connection)) connection.Abort();
        return connection.Call;
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(this);

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
        await _queue.Reader.WaitToReadAsync(cancellationToken) && _queue.Reader.TryRead(out var next) ? next : null;

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public ValueTask DisposeAsync()
    {
        _queue.Writer.TryComplete();
        return default;
    }

    private async Task CloseAsync(TunnelConnection connection)
    {
        if (Interlocked.Increment(ref _lingering) <= MaxLingering && connection.HasCall)
        {
            await Task.Delay(LingerTimeout, time, connection.ConnectionClosed)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Interlocked.Decrement(ref _lingering);
        connection.Abort();
    }
}
