using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Pinyon.Server.Http.Limits;

/// <summary>Gives every connection of a front end a place in a <see cref="ConnectionQueue"/>.</summary>
internal static class ConnectionLimit
{
    /// <summary>
    /// What the system holds of answers that a client does not read. By itself it takes some MB for each connection.
    /// </summary>
    public const int SendBuffer = 64 << 10;

    /// <summary>
    /// Connections that wait to be accepted. One that finds no place comes again after 1 s, then 3, 7 and 15: so there
    /// has to be one for each that comes in a pause of the process.
    /// </summary>
    private const int Backlog = 4_096;

    /// <summary>
    /// Has the web server accept connections through the queue. Requests find the <see cref="ConnectionQueue.Ticket"/>
    /// of their connection among its features.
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

    /// <summary>Gives the places of connections back when they end, or their clients do not read.</summary>
    public static void GiveBackPlaces(this ListenOptions listen) => listen.Use(next => async connection =>
    {
        using ConnectionQueue.Ticket? ticket = connection.Features.Get<ConnectionQueue.Ticket>();
        var time = listen.ApplicationServices.GetRequiredService<TimeProvider>();
        var output = new ClientOutput(connection, ticket, time);
        connection.Transport = output;
        await next(connection);
        await output.CloseAsync();
    });

    /// <summary>Changes how much the system holds for the connection of a request.</summary>
    public static void SetSendBuffer(HttpContext context, int bytes)
    {
        try
        {
            context.Features.Get<IConnectionSocketFeature>()?.Socket.SendBufferSize = bytes;
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            // The connection has ended.
        }
    }

    private static Socket Listen(EndPoint endpoint)
    {
        Socket listener = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        listener.SendBufferSize = SendBuffer;   // connections inherit it
        return listener;
    }
}
