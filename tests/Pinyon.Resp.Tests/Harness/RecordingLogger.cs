using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>Records warnings and errors.</summary>
internal sealed class RecordingLogger : ILogger
{
    public ConcurrentQueue<string> Messages { get; } = new();

    /// <summary>The exceptions that were logged as errors.</summary>
    public ConcurrentQueue<Exception> Exceptions { get; } = new();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        Messages.Enqueue(formatter(state, exception));
        if (exception is not null && logLevel >= LogLevel.Error) Exceptions.Enqueue(exception);
    }
}
