using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Pinyon.Server.Http.Transport;

/// <summary>
/// A Kestrel transport for Linux whose connections are served by <see cref="IoThread"/>s. A brief request is received,
/// handled and answered on one thread. See docs/internals/storage.md#threads.
/// </summary>
/// <remarks>
/// Other requests, such as large bodies, scans and reports, continue on the thread pool, as do TLS handshakes. Other
/// platforms use Kestrel's own transport, and an application keeps that of its host.
/// </remarks>
/// <param name="options">The listening socket and the buffer limits, which Kestrel's own transport uses too.</param>
/// <param name="pools">Creates the pools of socket buffers.</param>
/// <param name="threads">The threads of the connections.</param>
internal sealed class IoThreadListenerFactory(
    SocketTransportOptions options, IMemoryPoolFactory<byte> pools, IoThreadGroup threads) : IConnectionListenerFactory
{
    /// <summary>Whether the server uses this transport. The variable lets tests on Linux use Kestrel's.</summary>
    public static bool IsEnabled =>
        EpollPoller.IsSupported && Environment.GetEnvironmentVariable("PINYON_TEST_KESTREL_SOCKETS") is not "1";

    /// <summary>
    /// Adds middleware that moves each connection to its I/O thread. Earlier middleware, such as the TLS handshake,
    /// runs on the thread pool.
    /// </summary>
    public static void UseIoThread(ListenOptions listen) => listen.Use(next => async connection =>
    {
        if (connection.Features.Get<IoThread>() is { } thread) await thread.EnterAsync();
        await next(connection);
    });

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        Socket socket;
        try
        {
            socket = options.CreateBoundListenSocket(endpoint);
        }
        catch (SocketException exception) when (exception.SocketErrorCode is SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(exception.Message, exception);
        }

        socket.Listen(options.Backlog);
        return new(new Listener(socket, options, threads, threads.Threads.ToDictionary(each => each, CreatePool)));
    }

    // Each thread has its own pool, so that the threads do not compete for one queue.
    private MemoryPool<byte> CreatePool(IoThread thread) => pools.Create();

    private sealed class Listener(
        Socket socket,
        SocketTransportOptions options,
        IoThreadGroup threads,
        Dictionary<IoThread, MemoryPool<byte>> pools) : IConnectionListener
    {
        public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (true)
            {
                try
                {
                    return Open(await socket.AcceptAsync(cancellationToken));
                }
                catch (Exception exception) when (exception
                    is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
                {
                    return null;
                }
                catch (SocketException exception) when (exception.SocketErrorCode
                    is SocketError.ConnectionReset or SocketError.ConnectionAborted or SocketError.NotConnected)
                {
                    // The client has given up while it waited to be accepted.
                }
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            socket.Dispose();
            return default;
        }

        public ValueTask DisposeAsync()
        {
            socket.Dispose();
            foreach (MemoryPool<byte> pool in pools.Values) pool.Dispose();
            return default;
        }

        private IoThreadConnection Open(Socket client)
        {
            try
            {
                client.NoDelay = true;
                IoThread thread = threads.Next();
                return new IoThreadConnection(new EpollSocket(client, thread), pools[thread], options);
            }
            catch
            {
                client.Dispose();
                throw;
            }
        }
    }
}
