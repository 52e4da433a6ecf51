using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// A connection listener that asks the <see cref="ClientConnectionLimiter"/> to admit each accepted connection, and
/// closes the connections that it refuses. The listener keeps accepting after errors.
/// </summary>
internal sealed partial class LimitedConnectionListener(
    IConnectionListener inner, ClientConnectionLimiter limiter, ILogger logger, TimeProvider time) : IConnectionListener
{
    /// <summary>
    /// The delay before accepting again after an error. It prevents a busy loop when the error persists, such as when
    /// memory is exhausted.
    /// </summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait for evicted connections, so that stuck ones cannot close the port.</summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromMilliseconds(100);

    public EndPoint EndPoint => inner.EndPoint;

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            try
            {
                await limiter.EvictedClosed.WaitAsync(CloseTimeout, time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                ConnectionContext? connection = await inner.AcceptAsync(cancellationToken);
                if (connection is null || TryAcquirePermit(connection)) return connection;
                Abort(connection);
                await connection.DisposeAsync();
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                // Log the error and retry. If the exception propagated, Kestrel would stop accepting connections for
                // good.
                LogFailed(logger, EndPoint, exception.Message);
                await Task.Delay(RetryDelay, time, cancellationToken);
            }
        }
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => inner.UnbindAsync(cancellationToken);

    public ValueTask DisposeAsync() => inner.DisposeAsync();

    private bool TryAcquirePermit(ConnectionContext connection)
    {
        ClientConnectionLimiter.Permit? permit = limiter.TryAcquire(() => Abort(connection));
        if (permit is not null) connection.Features.Set(permit);
        return permit is not null;
    }

    private static void Abort(ConnectionContext connection) =>
        connection.Abort(new ConnectionAbortedException("The client connections exceed their limit or their memory."));

    [LoggerMessage(1, LogLevel.Warning, "Failed to accept a client connection at {EndPoint}: {Reason}")]
    private static partial void LogFailed(ILogger logger, EndPoint endPoint, string reason);
}
