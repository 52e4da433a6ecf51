using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Options;
using Pinyon.Reports;
using Pinyon.Server.Http.Transport;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Configures Kestrel to limit the number of client connections with a <see cref="ClientConnectionLimiter"/>, and to
/// limit each connection's socket send buffer.
/// </summary>
internal static class ConnectionLimitSetup
{
    /// <summary>
    /// The size of each connection's socket send buffer, in bytes. It bounds the kernel memory that a client can occupy
    /// by not reading; by default, the kernel allows several megabytes per connection.
    /// </summary>
    public const int DefaultSendBufferSize = 64 << 10;

    /// <summary>The bytes that fit that buffer. Linux doubles its size, and uses a part for bookkeeping.</summary>
    public const int DefaultSendCapacity = (2 * DefaultSendBufferSize) - (8 << 10);

    /// <summary>The size of each connection's socket receive buffer when memory is scarce, in bytes.</summary>
    private const int SmallReceiveBufferSize = 64 << 10;

    /// <summary>
    /// The listen backlog: the maximum number of connections that wait to be accepted. It must cover all connections
    /// that arrive while the process is paused, because a client that finds the backlog full retries only after 1, 3, 7
    /// and 15 seconds.
    /// </summary>
    private const int Backlog = 4_096;

    /// <summary>
    /// Replaces Kestrel's socket transport with one that admits each connection through the registered
    /// <see cref="ClientConnectionLimiter"/>. The connection's permit is available to its requests as a feature.
    /// </summary>
    /// <param name="services">The services of the host.</param>
    /// <param name="readBufferBytes">The bytes that a connection receives before its request has read them.</param>
    public static void AddConnectionLimit(this IServiceCollection services, int readBufferBytes)
    {
        services.Configure<SocketTransportOptions>(options =>
        {
            options.CreateBoundListenSocket = endpoint => CreateListenSocket(endpoint, readBufferBytes);
            options.MaxReadBufferSize = readBufferBytes;
            options.MaxWriteBufferSize = Math.Min(readBufferBytes, DefaultSendBufferSize);
            options.Backlog = Backlog;
        });
        RetryingMemoryPoolFactory.AddTo(services);
        services.AddSingleton<SocketTransportFactory>();
        services.AddSingleton<IConnectionListenerFactory>(provider => new LimitedConnectionListenerFactory(
            CreateTransport(provider),
            provider.GetRequiredService<ClientConnectionLimiter>(),
            provider.GetRequiredService<ILogger<LimitedConnectionListener>>(),
            provider.GetRequiredService<TimeProvider>()));
    }

    /// <summary>
    /// Adds connection middleware that stops counting a connection towards the connection limit when it closes, and
    /// aborts connections whose clients stop reading.
    /// </summary>
    public static void UseConnectionPermits(this ListenOptions listen) => listen.Use(next => async connection =>
    {
        using ClientConnectionLimiter.Permit? permit = connection.Features.Get<ClientConnectionLimiter.Permit>();
        var time = listen.ApplicationServices.GetRequiredService<TimeProvider>();
        connection.Features.Set(listen.ApplicationServices.GetRequiredService<AbortedResponseReporter>());
        var output = new WriteTimeoutPipe(connection, permit, time);
        connection.Transport = output;
        if (permit is not null) connection.Features.Set(new RequestHeadMeter(permit));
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
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            // The connection is already closed, so its buffer size no longer matters.
        }
    }

    private static IConnectionListenerFactory CreateTransport(IServiceProvider services)
    {
        if (!IoThreadListenerFactory.IsEnabled) return services.GetRequiredService<SocketTransportFactory>();

        services.GetRequiredService<StuckThreadMonitor>().Watch(IoThreadGroup.Http);
        return new IoThreadListenerFactory(
            services.GetRequiredService<IOptions<SocketTransportOptions>>().Value,
            services.GetRequiredService<IMemoryPoolFactory<byte>>(),
            IoThreadGroup.Http);
    }

    private static Socket CreateListenSocket(EndPoint endpoint, int readBufferBytes)
    {
        Socket listener = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        listener.SendBufferSize = DefaultSendBufferSize; // Accepted connections inherit this setting.

        // The kernel lets a receive buffer grow to several megabytes, which count against a container's limit.
        if (readBufferBytes < SmallReceiveBufferSize) listener.ReceiveBufferSize = SmallReceiveBufferSize;
        return listener;
    }
}

/// <summary>
/// Creates connection listeners that enforce the client connection limit at the moment each connection is accepted.
/// </summary>
/// <remarks>
/// If a connection has to be evicted, it is closed before the next one is accepted. However many clients connect at
/// once, they therefore never use more file descriptors than the limit allows.
/// </remarks>
/// <param name="sockets">The underlying socket transport, which listens and accepts connections.</param>
/// <param name="limiter">The limiter that grants each connection its permit.</param>
/// <param name="logger">Receives errors that occur while accepting connections.</param>
/// <param name="time">The clock for the delay after such an error.</param>
internal sealed class LimitedConnectionListenerFactory(
    IConnectionListenerFactory sockets, ClientConnectionLimiter limiter, ILogger logger, TimeProvider time)
    : IConnectionListenerFactory
{
    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new LimitedConnectionListener(await sockets.BindAsync(endpoint, cancellationToken), limiter, logger, time);
}
