using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>Accepts the connections of one port, and passes each to a server with the transport that fits.</summary>
internal sealed class RespListener : IAsyncDisposable
{
    /// <summary>The silence after which the kernel checks whether a client's machine is still there.</summary>
    private const int KeepAliveSeconds = 300;

    /// <summary>The pause after a failed accept, whose usual cause is a lack of file descriptors.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly RespServer _server;
    private readonly RespEndpoint _endpoint;
    private readonly Socket _socket;

    /// <summary>The threads of the connections, or null if they use .NET's sockets and the thread pool.</summary>
    private readonly IoThreadGroup? _threads;
    private readonly Task _accepting;
    private volatile bool _isStopped;

    private RespListener(RespServer server, RespEndpoint endpoint, Socket socket)
    {
        _server = server;
        _endpoint = endpoint;
        _socket = socket;
        LocalEndPoint = (IPEndPoint)socket.LocalEndPoint!;
        if (EpollPoller.IsSupported && endpoint is { Tls: null, IsPortable: false })
        {
            _threads = IoThreadGroup.Clients;
            server.Node.Api.Health.Threads.Watch(_threads);
        }

        _accepting = Task.Run(AcceptAllAsync);
    }

    public IPEndPoint LocalEndPoint { get; }

    /// <summary>Opens a port and starts to accept its connections.</summary>
    /// <exception cref="SocketException">The port cannot be opened.</exception>
    public static RespListener Start(RespServer server, RespEndpoint endpoint)
    {
        var socket = new Socket(endpoint.Address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (endpoint.Address.Address.Equals(IPAddress.IPv6Any)) socket.DualMode = true;
            socket.Bind(endpoint.Address);
            socket.Listen();
            return new RespListener(server, endpoint, socket);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Closes the port. Its open connections are still served.</summary>
    public Task StopAsync()
    {
        _isStopped = true;
        _socket.Dispose();
        return _accepting;
    }

    public ValueTask DisposeAsync() => new(StopAsync());

    private async Task AcceptAllAsync()
    {
        while (!_isStopped)
        {
            try
            {
                Serve(await _socket.AcceptAsync());
            }
            catch (Exception exception)
            {
                // Catch every exception, because the port must stay open whatever went wrong with one client.
                if (_isStopped) return;
                ConnectionLog.AcceptFailed(_server.Logger, exception.Message);
                await Task.Delay(RetryDelay, TimeProvider.System);
            }
        }
    }

    private void Serve(Socket client)
    {
        IConnectionTransport transport;
        try
        {
            client.NoDelay = true;
            client.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
            client.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
            transport = CreateTransport(client);
        }
        catch (Exception exception) when (exception is SocketException or IOException)
        {
            // The client has already reset the connection.
            client.Dispose();
            return;
        }

        _server.Accept(transport, _endpoint.IsClusterMode);
    }

    private IConnectionTransport CreateTransport(Socket client) => _threads is null
        ? new StreamTransport(client, _endpoint.Tls?.Invoke(), _server.Time, _server.Logger)
        : new EpollTransport(client, _threads.Next());
}

/// <summary>The settings of one port for Redis clients.</summary>
/// <param name="Address">The address and port on which to listen.</param>
internal sealed record RespEndpoint(IPEndPoint Address)
{
    /// <summary>Whether the port is for cluster-aware clients, which are redirected to the owner of a key.</summary>
    public bool IsClusterMode { get; init; }

    /// <summary>Returns the TLS settings for a new connection, or is null if the port is unencrypted.</summary>
    public Func<SslServerAuthenticationOptions>? Tls { get; init; }

    /// <summary>Whether to use .NET's sockets even where epoll is available. TLS always uses them.</summary>
    public bool IsPortable { get; init; }
}
