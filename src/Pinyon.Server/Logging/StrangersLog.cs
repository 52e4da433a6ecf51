namespace Pinyon.Server.Logging;

/// <summary>Limits what anyone who can connect can write to the log: a line a minute for each kind, with a count.
/// </summary>
/// <param name="inner">Writes the lines.</param>
/// <param name="time">The clock.</param>
internal sealed partial class StrangersLog(ILoggerProvider inner, TimeProvider time) : ILoggerProvider
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>The categories begin with these. What the node says of its members is limited where it is counted.
    /// </summary>
    private static readonly string[] Categories =
        ["Microsoft.AspNetCore", "Grpc", "Pinyon.Peering", "Pinyon.Server.Http"];

    private readonly List<LimitedLogger> _loggers = [];   // CreateLogger is called by one thread at a time

    public ILogger CreateLogger(string categoryName)
    {
        ILogger logger = inner.CreateLogger(categoryName);
        if (!Array.Exists(Categories, start => categoryName.StartsWith(start, StringComparison.Ordinal))) return logger;
        var limited = new LimitedLogger(logger, time);
        _loggers.Add(limited);
        return limited;
    }

    public void Dispose()
    {
        _loggers.ForEach(logger => logger.Dispose());
        inner.Dispose();
    }

    [LoggerMessage(EventId = 1, Message = "{Count} more of these within a minute, the last one: {Last}")]
    private static partial void LogMore(ILogger logger, LogLevel level, long count, string last);

    private sealed class LimitedLogger(ILogger inner, TimeProvider time) : ILogger, IDisposable
    {
        private readonly Lock _lock = new();
        private readonly Dictionary<EventId, Kind> _kinds = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => inner.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (logLevel < LogLevel.Warning || IsFirst(logLevel, eventId, formatter(state, exception)))
            {
                inner.Log(logLevel, eventId, state, exception, formatter);
            }
        }

        public void Dispose()
        {
            EventId[] ids;
            lock (_lock) ids = [.. _kinds.Keys];
            foreach (EventId id in ids)
            {
                EndMinute(id);
                EndMinute(id);   // without another line, the second one forgets it
            }
        }

        private bool IsFirst(LogLevel level, EventId id, string text)
        {
            lock (_lock)
            {
                if (_kinds.TryGetValue(id, out Kind? kind))
                {
                    kind.Count++;
                    kind.Last = text;
                    return false;
                }

                ITimer timer = time.CreateTimer(_ => EndMinute(id), state: null, Interval, Interval);
                _kinds[id] = new Kind(level, timer);
                return true;
            }
        }

        private void EndMinute(EventId id)
        {
            Kind? kind;
            long count;
            lock (_lock)
            {
                if (!_kinds.TryGetValue(id, out kind)) return;
                count = kind.Count;
                kind.Count = 0;
                if (count == 0)
                {
                    _kinds.Remove(id);
                    kind.Timer.Dispose();
                    return;
                }
            }

            LogMore(inner, kind.Level, count, kind.Last);
        }
    }

    /// <summary>An event that was logged less than a minute ago, and what came since.</summary>
    private sealed class Kind(LogLevel level, ITimer timer)
    {
        public LogLevel Level => level;

        public ITimer Timer => timer;

        public long Count { get; set; }

        public string Last { get; set; } = "";
    }
}
