using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Records log messages with their levels.</summary>
internal sealed class LogLines : List<string>, ILoggerProvider, ILogger
{
    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable BeginScope<TState>(TState state)
        where TState : notnull => this;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<T>(
        LogLevel logLevel, EventId eventId, T state, Exception? exception, Func<T, Exception?, string> formatter) =>
        Add($"{logLevel} {state}");

    public void Dispose()
    {
    }
}
