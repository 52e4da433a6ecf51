using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace Pinyon.Etcd.Tests;

/// <summary>Records warnings and errors in order.</summary>
internal sealed class WarningLog : ILoggerFactory, ILogger
{
    private readonly Channel<string> _warnings = Channel.CreateUnbounded<string>();

    /// <summary>Whether the logger throws after recording each line.</summary>
    public bool IsBroken { get; set; }

    public ILogger CreateLogger(string categoryName) => this;

    /// <summary>
    /// Consumes warnings up to the next one that starts with <paramref name="begin"/>, and returns that warning.
    /// </summary>
    public async Task<string> WaitForAsync(string begin)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        limit.CancelAfter(EtcdMembers.WaitTimeout);
        while (true)
        {
            string warning = await _warnings.Reader.ReadAsync(limit.Token);
            if (warning.StartsWith(begin, StringComparison.Ordinal)) return warning;
        }
    }

    /// <summary>Removes and returns all recorded warnings.</summary>
    public IReadOnlyList<string> Take()
    {
        List<string> taken = [];
        while (_warnings.Reader.TryRead(out string? warning)) taken.Add(warning);
        return taken;
    }

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel)) _warnings.Writer.TryWrite(formatter(state, exception));
        if (IsBroken) throw new IOException("The disk of the log is full.");
    }

    public void AddProvider(ILoggerProvider provider)
    {
    }

    public void Dispose()
    {
    }
}
