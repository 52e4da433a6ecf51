using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// A connection listener that acquires a <see cref="ConnectionQueue.Ticket"/> for each accepted connection, and closes
/// connections that get none. It keeps accepting after errors.
/// </summary>
internal sealed partial class LimitedListener(
    IConnectionListener inner, ConnectionQueue queue, ILogger logger, TimeProvider time) : IConnectionListener
{
    /// <summary>
    /// The delay before accepting again after an error. It prevents a busy loop when the error persists, such as when
    /// memory is exhausted.
    /// </summary>
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(100);

    public EndPoint EndPoint => inner.EndPoint;

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            try
            {
                ConnectionContext? connection = await inner.AcceptAsync(cancellationToken);
                if (connection is null || TryEnter(connection)) return connection;
                End(connection);
                await connection.DisposeAsync();
            }
            catch (Exception fault) when (fault is not OperationCanceledException)
            {
                // Log the error and retry. If the exception propagated, Kestrel would stop accepting connections for
                // good.
                LogFailed(logger, EndPoint, fault.Message);
                await Task.Delay(RetryAfter, time, cancellationToken);
            }
        }
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => inner.UnbindAsync(cancellationToken);

    public ValueTask DisposeAsync() => inner.DisposeAsync();

    private bool TryEnter(ConnectionContext connection)
    {
        ConnectionQueue.Ticket? ticket = queue.Enter(() => End(connection));
        if (ticket is not null) connection.Features.Set(ticket);
        return ticket is not null;
    }

    private static void End(ConnectionContext connection) =>
        connection.Abort(new ConnectionAbortedException("There are too many connections (--max-connections)."));

    [LoggerMessage(1, LogLevel.Warning, "A connection to {EndPoint} could not be accepted: {Reason}")]
    private static partial void LogFailed(ILogger logger, EndPoint endPoint, string reason);
}
