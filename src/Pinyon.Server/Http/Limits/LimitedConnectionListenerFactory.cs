using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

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
