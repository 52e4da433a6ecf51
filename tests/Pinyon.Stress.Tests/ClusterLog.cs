using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Stress.Tests;

/// <summary>Collects the warnings and errors of all nodes, and notices a failover.</summary>
internal sealed class ClusterLog : ILoggerProvider, ILogger
{
    /// <summary>Whether a node has considered a member to be down, which weakens the guarantees.</summary>
    public bool HasFailedOver { get; private set; }

    /// <summary>The first warning of each event, by the event's name.</summary>
    public ConcurrentDictionary<string, string> Warnings { get; } = [];

    public ConcurrentQueue<string> Errors { get; } = [];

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
        string message = formatter(state, exception);
        if (logLevel is LogLevel.Warning) Warnings.TryAdd($"{eventId}", $"{message} {exception?.Message}");
        if (logLevel > LogLevel.Warning) Errors.Enqueue($"{message} {exception}");
        if (eventId.Name is nameof(NodeLog.LinkDown) or nameof(NodeLog.CatchingUp)) HasFailedOver = true;
    }

    public void Dispose()
    {
    }
}
