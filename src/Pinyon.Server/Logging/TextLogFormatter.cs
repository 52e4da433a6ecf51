using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;

namespace Pinyon.Server.Logging;

/// <summary>
/// Formats each log message as one human-readable line with the time, the level (omitted for Information) and the text.
/// The category is shown only for messages from outside Pinyon; the JSON log format includes all fields.
/// </summary>
/// <param name="time">The clock for the timestamps.</param>
internal sealed class TextLogFormatter(TimeProvider time) : ConsoleFormatter(FormatName)
{
    public const string FormatName = "pinyon";

    public override void Write<TState>(
        in LogEntry<TState> logEntry, IExternalScopeProvider? scopeProvider, TextWriter textWriter)
    {
        string message = logEntry.Formatter(logEntry.State, logEntry.Exception);
        string category = logEntry.Category.StartsWith("Pinyon", StringComparison.Ordinal)
            ? ""
            : $"{logEntry.Category}: ";
        string exceptionText = logEntry.Exception is { } exception ? $" {exception}" : "";
        string line =
            $"{time.GetUtcNow():HH:mm:ss.fff} {GetLevelPrefix(logEntry.LogLevel)}{category}{message}{exceptionText}";
        textWriter.Write(SafeText.Escape(line.ReplaceLineEndings(" ")));
        textWriter.Write('\n');
    }

    private static string GetLevelPrefix(LogLevel level) => level switch
    {
        LogLevel.Trace => "trce: ",
        LogLevel.Debug => "dbug: ",
        LogLevel.Information => "",
        LogLevel.Warning => "warn: ",
        LogLevel.Error => "fail: ",
        _ => "crit: ",
    };
}
