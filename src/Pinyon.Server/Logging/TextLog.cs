using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;

namespace Pinyon.Server.Logging;

/// <summary>Writes the log for a person at a terminal: a line has the time, the level unless it is "info", and the
/// message. Where it comes from is said only of what is not Pinyon's own; the format json has it all.</summary>
/// <param name="time">The clock.</param>
internal sealed class TextLog(TimeProvider time) : ConsoleFormatter(FormatName)
{
    public const string FormatName = "pinyon";

    public override void Write<TState>(
        in LogEntry<TState> logEntry, IExternalScopeProvider? scopeProvider, TextWriter textWriter)
    {
        string message = logEntry.Formatter(logEntry.State, logEntry.Exception);
        string category = logEntry.Category.StartsWith("Pinyon", StringComparison.Ordinal)
            ? ""
            : $"{logEntry.Category}: ";
        string fault = logEntry.Exception is { } exception ? $" {exception}" : "";
        string line = $"{time.GetUtcNow():HH:mm:ss.fff} {WordOf(logEntry.LogLevel)}{category}{message}{fault}";
        textWriter.Write(Printable.Of(line.ReplaceLineEndings(" ")));
        textWriter.Write('\n');
    }

    private static string WordOf(LogLevel level) => level switch
    {
        LogLevel.Trace => "trce: ",
        LogLevel.Debug => "dbug: ",
        LogLevel.Information => "",
        LogLevel.Warning => "warn: ",
        LogLevel.Error => "fail: ",
        _ => "crit: ",
    };
}
