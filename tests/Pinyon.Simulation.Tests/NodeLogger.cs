using Microsoft.Extensions.Logging;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Adds the member losses that a node logs to the events, records whether the node was ever cut off, and prints its
/// whole log in a trace.
/// </summary>
internal sealed class NodeLogger(string node, SimulatedProcess process, EventLog events) : ILoggerFactory, ILogger
{
    /// <summary>The ID of the log event for an unreachable member.</summary>
    private const int Lost = 3;

    private const int CutOff = 48;

    public void AddProvider(ILoggerProvider provider)
    {
    }

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    // The debug level would turn shared frames off, so that a traced seed would take another course.
    public bool IsEnabled(LogLevel logLevel) =>
        logLevel >= (MessageText.IsWanted ? LogLevel.Information : LogLevel.Warning);

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (process.IsStopped) return;
        process.WasCutOff |= eventId.Id == CutOff;
        if (eventId.Id is Lost or CutOff) events.Add($"{node}: {formatter(state, exception).Split(". ")[0]}");
        else process.Trace?.Invoke($"logs: {formatter(state, exception)} {exception}");
    }

    public void Dispose()
    {
    }
}
