namespace Pinyon.Server.Logging;

/// <summary>
/// Rate-limits warnings and errors about connections and requests, so that a client cannot flood the log. Logs the
/// first occurrence of each event ID, and then at most one summary per minute with the number of suppressed messages.
/// </summary>
/// <param name="inner">The logger provider that writes the messages.</param>
/// <param name="time">The clock for the one-minute intervals.</param>
internal sealed partial class RateLimitedLoggerProvider(ILoggerProvider inner, TimeProvider time) : ILoggerProvider
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The prefixes of the log categories that are rate-limited. The node's messages about cluster members are not
    /// included, because the node limits those itself.
    /// </summary>
    private static readonly string[] CategoryPrefixes =
    [
        "Microsoft.AspNetCore", "Grpc", "Pinyon.Peering", "Pinyon.Resp",
        "Pinyon.Server.Http", "Pinyon.Server.Grpc", "Pinyon.Server.Rest", "Pinyon.Server.Access.WrongTokenReporter",
    ];

    // The rate-limited loggers that must be disposed with this provider. The list needs no lock, because the logger
    // factory never calls CreateLogger concurrently.
    private readonly List<RateLimitedLogger> _loggers = [];

    public ILogger CreateLogger(string categoryName)
    {
        ILogger logger = inner.CreateLogger(categoryName);
        if (!Array.Exists(CategoryPrefixes, prefix => categoryName.StartsWith(prefix, StringComparison.Ordinal)))
        {
            return logger;
        }

        var limited = new RateLimitedLogger(logger, time);
        _loggers.Add(limited);
        return limited;
    }

    public void Dispose()
    {
        _loggers.ForEach(logger => logger.Dispose());
        inner.Dispose();
    }

    [LoggerMessage(
        EventId = 1, Message = "Similar messages suppressed in the last minute: {Count}. The last one: {Last}")]
    private static partial void LogSuppressed(ILogger logger, LogLevel level, long count, string last);

    /// <summary>Applies the rate limit to the warnings and errors of one log category.</summary>
    private sealed class RateLimitedLogger(ILogger inner, TimeProvider time) : ILogger, IDisposable
    {
        private readonly OrderedLock _lock = new();
        private readonly Dictionary<EventId, EventState> _events = [];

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
            if (logLevel < LogLevel.Warning || ShouldLog(logLevel, eventId, formatter(state, exception)))
            {
                inner.Log(logLevel, eventId, state, exception, formatter);
            }
        }

        public void Dispose()
        {
            EventId[] ids;
            using (_lock.Enter()) ids = [.. _events.Keys];
            foreach (EventId id in ids)
            {
                FlushInterval(id);
                // Flush a second time to dispose the event's timer. The first flush logs the summary of suppressed
                // messages, and only a flush that finds no such messages disposes the timer.
                FlushInterval(id);
            }
        }

        private bool ShouldLog(LogLevel level, EventId id, string text)
        {
            using (_lock.Enter())
            {
                if (_events.TryGetValue(id, out EventState? eventState))
                {
                    eventState.SuppressedCount++;
                    eventState.LastMessage = text;
                    return false;
                }

                ITimer timer = time.CreateTimer(_ => FlushInterval(id), state: null, Interval, Interval);
                _events[id] = new EventState(level, timer);
                return true;
            }
        }

        private void FlushInterval(EventId id)
        {
            EventState? eventState;
            long count;
            using (_lock.Enter())
            {
                if (!_events.TryGetValue(id, out eventState)) return;
                count = eventState.SuppressedCount;
                eventState.SuppressedCount = 0;
                if (count == 0)
                {
                    _events.Remove(id);
                    eventState.Timer.Dispose();
                    return;
                }
            }

            LogSuppressed(inner, eventState.Level, count, eventState.LastMessage);
        }
    }

    /// <summary>
    /// The rate-limiting state of one recently logged event ID: the number of messages suppressed in the current
    /// interval, and the last of them.
    /// </summary>
    private sealed class EventState(LogLevel level, ITimer timer)
    {
        public LogLevel Level => level;

        public ITimer Timer => timer;

        public long SuppressedCount { get; set; }

        public string LastMessage { get; set; } = "";
    }
}
