namespace Pinyon.Server.Logging;

/// <summary>
/// Rate-limits the warnings and errors that anyone who can connect to the node can trigger. Logs the first occurrence
/// of each event ID, and then at most one summary per minute with the number of suppressed messages.
/// </summary>
/// <param name="inner">The logger provider that writes the messages.</param>
/// <param name="time">The clock for the one-minute intervals.</param>
internal sealed partial class StrangersLog(ILoggerProvider inner, TimeProvider time) : ILoggerProvider
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The prefixes of the log categories that are rate-limited. The node's messages about cluster members are not
    /// included, because the node limits those itself.
    /// </summary>
    private static readonly string[] Categories =
        ["Microsoft.AspNetCore", "Grpc", "Pinyon.Peering", "Pinyon.Server.Http"];

    // No lock is needed: the logger factory never calls CreateLogger concurrently.
    private readonly List<LimitedLogger> _loggers = [];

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

    [LoggerMessage(
        EventId = 1, Message = "Suppressed {Count} similar messages in the last minute. The last one: {Last}")]
    private static partial void LogMore(ILogger logger, LogLevel level, long count, string last);

    /// <summary>Applies the rate limit to the warnings and errors of one log category.</summary>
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
                // The first call logs the summary. The second finds no suppressed messages, and disposes the event's
                // timer.
                EndMinute(id);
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

    /// <summary>
    /// The rate-limiting state of one recently logged event ID: the number of messages suppressed in the current
    /// interval, and the last of them.
    /// </summary>
    private sealed class Kind(LogLevel level, ITimer timer)
    {
        public LogLevel Level => level;

        public ITimer Timer => timer;

        public long Count { get; set; }

        public string Last { get; set; } = "";
    }
}
