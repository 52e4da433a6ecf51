namespace Microsoft.Extensions.Logging.Testing;

/// <summary>Creates loggers that write to a <see cref="FakeLogCollector"/>, and reads its records.</summary>
public static class FakeLogCollectorExtensions
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    extension(FakeLogCollector log)
    {
        public IReadOnlyList<string> Texts => log.GetTexts(LogLevel.Trace);

        /// <summary>The records as "Level: message".</summary>
        public IReadOnlyList<string> Lines => [.. log.GetSnapshot().Select(FormatLine)];

        /// <summary>The records as "Level: message", each followed by the message of its exception, if any.</summary>
        public IReadOnlyList<string> DetailedLines => [.. log.GetSnapshot().Select(FormatDetailedLine)];

        /// <summary>The events of the records, each as its ID and name: "3 LinkDown".</summary>
        public IReadOnlyList<string> Events => [.. log.GetSnapshot().Select(FormatEvent)];

        public IReadOnlyList<string> GetTexts(LogLevel minLevel) =>
            [.. log.GetSnapshot().Where(each => each.Level >= minLevel).Select(each => each.Message)];

        public IReadOnlyList<Exception> GetExceptions(LogLevel minLevel) =>
            [.. log.GetSnapshot().Where(each => each.Level >= minLevel && each.Exception is not null)
                .Select(each => each.Exception!)];

        /// <summary>Creates a logger factory. Debug is off by default, because it changes how requests run.</summary>
        public ILoggerFactory CreateFactory(LogLevel minLevel = LogLevel.Information) =>
            new LoggerFactory([new FakeLoggerProvider(log)], new LoggerFilterOptions { MinLevel = minLevel });

        public ILogger CreateLogger(LogLevel minLevel) => log.CreateFactory(minLevel).CreateLogger("Test");

        /// <summary>Waits for the first event with the given ID and name, and returns its message.</summary>
        public Task<string> WaitForEventAsync(string name) => log.WaitForAsync(each => FormatEvent(each) == name);

        /// <summary>Waits for the first record that meets a condition, and returns its message.</summary>
        public async Task<string> WaitForAsync(Func<FakeLogRecord, bool> condition)
        {
            CancellationToken token = TestContext.Current.CancellationToken;
#pragma warning disable EXTEXP0003 // GetLogsAsync is experimental.
            Task<FakeLogRecord> first = log.GetLogsAsync(token).FirstAsync(condition, token).AsTask();
#pragma warning restore EXTEXP0003
            return (await first.WaitAsync(WaitTimeout, token)).Message;
        }
    }

    private static string FormatLine(FakeLogRecord record) => $"{record.Level}: {record.Message}";

    private static string FormatDetailedLine(FakeLogRecord record) =>
        record.Exception is null ? FormatLine(record) : $"{FormatLine(record)} {record.Exception.Message}";

    private static string FormatEvent(FakeLogRecord record) => $"{record.Id.Id} {record.Id.Name}";
}
