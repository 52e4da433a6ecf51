using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Configures Kestrel to limit the number of client connections with a <see cref="ConnectionQueue"/>, and to limit each
/// connection's socket send buffer.
/// </summary>
internal static class ConnectionLimit
{
    /// <summary>
    /// The size of each connection's socket send buffer, in bytes. It bounds the kernel memory that a client can occupy
    /// by not reading; by default, the kernel allows several megabytes per connection.
    /// </summary>
    public const int SendBuffer = 64 << 10;

    /// <summary>
    /// The listen backlog: the maximum number of connections that wait to be accepted. It must cover all connections
    /// that arrive while the process is paused, because a client that finds the backlog full retries only after 1, 3, 7
    /// and 15 seconds.
    /// </summary>
    private const int Backlog = 4_096;

    /// <summary>
    /// Replaces Kestrel's socket transport with one that admits each connection through <paramref name="queue"/>. The
    /// connection's <see cref="ConnectionQueue.Ticket"/> is available to its requests as a feature.
    /// </summary>
    public static void AddConnectionLimit(this IServiceCollection services, ConnectionQueue queue)
    {
        services.Configure<SocketTransportOptions>(static options =>
        {
            options.CreateBoundListenSocket = Listen;
            options.Backlog = Backlog;
        });
        services.AddSingleton<SocketTransportFactory>();
        services.AddSingleton<IConnectionListenerFactory>(provider => new LimitedListeners(
            provider.GetRequiredService<SocketTransportFactory>(),
            queue,
            provider.GetRequiredService<ILogger<LimitedListener>>(),
            provider.GetRequiredService<TimeProvider>()));
    }

    /// <summary>
    /// Adds connection middleware that releases a connection's permit when the connection closes, and aborts
    /// connections whose clients stop reading.
    /// </summary>
    public static void GiveBackPlaces(this ListenOptions listen) => listen.Use(next => async connection =>
    {
        using ConnectionQueue.Ticket? ticket = connection.Features.Get<ConnectionQueue.Ticket>();
        var time = listen.ApplicationServices.GetRequiredService<TimeProvider>();
        var output = new ClientOutput(connection, ticket, time);
        connection.Transport = output;
        await next(connection);
        await output.CloseAsync();
    });

    /// <summary>Sets the size of the socket send buffer for the connection of the current request, in bytes.</summary>
    public static void SetSendBuffer(HttpContext context, int bytes)
    {
        try
        {
            context.Features.Get<IConnectionSocketFeature>()?.Socket.SendBufferSize = bytes;
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            // The connection is already closed, so its buffer size no longer matters.
        }
    }

    private static Socket Listen(EndPoint endpoint)
    {
        Socket listener = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        listener.SendBufferSize = SendBuffer; // Accepted connections inherit this setting.
        return listener;
    }
}
