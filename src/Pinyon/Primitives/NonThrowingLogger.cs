using Microsoft.Extensions.Logging;

namespace Pinyon.Primitives;

/// <summary>Wraps a logger and suppresses all exceptions that its providers throw.</summary>
/// <remarks>
/// A standard logger rethrows its providers' exceptions. A node logs during view changes and in timer callbacks, where
/// an exception would leave a change half applied or terminate the process.
/// </remarks>
internal sealed class NonThrowingLogger(ILogger logger) : ILogger
{
    public bool IsEnabled(LogLevel logLevel)
    {
        try
        {
            return logger.IsEnabled(logLevel);
        }
        catch (Exception)
        {
            return false;
        }
    }

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        try
        {
            logger.Log(logLevel, eventId, state, exception, formatter);
        }
        catch (Exception)
        {
            // Ignore the exception, because a logging failure cannot itself be logged.
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull
    {
        try
        {
            return logger.BeginScope(state);
        }
        catch (Exception)
        {
            return null;
        }
    }
}
