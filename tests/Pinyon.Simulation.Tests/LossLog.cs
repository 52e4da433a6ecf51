using Microsoft.Extensions.Logging;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Records the member losses that a node logs. Polling could miss them, because a member may be lost for only a moment.
/// </summary>
internal sealed class LossLog(string node, SimulatedProcess process, EventLog events) : ILoggerFactory, ILogger
{
    /// <summary>The ID of the log event for an unreachable member.</summary>
    private const int Lost = 3;

    public void AddProvider(ILoggerProvider provider)
    {
    }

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
        if (eventId.Id == Lost && !process.IsStopped) events.AddLoss($"{node}: {formatter(state, exception)}");
    }

    public void Dispose()
    {
    }
}
