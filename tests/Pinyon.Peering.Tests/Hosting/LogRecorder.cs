using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Tests.Hosting;

/// <summary>Records the warnings and errors of a host.</summary>
internal sealed class LogRecorder : ILoggerProvider, ILogger
{
    private readonly TaskCompletionSource<string> _first = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ConcurrentQueue<string> Lines { get; } = [];

    /// <summary>Completes with the first line.</summary>
    public Task<string> First => _first.Task;

    public ILogger CreateLogger(string categoryName) => this;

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
        if (IsEnabled(logLevel))
        {
            string line = $"{logLevel}: {formatter(state, exception)} {exception?.Message}";
            Lines.Enqueue(line);
            _first.TrySetResult(line);
        }
    }

    public void Dispose()
    {
    }
}
