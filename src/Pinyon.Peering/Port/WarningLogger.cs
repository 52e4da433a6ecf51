using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Port;

/// <summary>
/// Passes only warnings and errors to another logger. At lower levels, routing logs every call to the peer port, and
/// gRPC logs a stack trace for every call that a member cancels, as when it closes a value's stream early.
/// </summary>
internal sealed class WarningLogger(ILogger logger) : ILogger
{
    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning && logger.IsEnabled(logLevel);

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (logLevel >= LogLevel.Warning) logger.Log(logLevel, eventId, state, exception, formatter);
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => logger.BeginScope(state);
}
