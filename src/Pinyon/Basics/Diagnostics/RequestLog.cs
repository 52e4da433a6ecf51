using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>
/// Logs the path of each key at the debug level. Keys are escaped and shortened, and values never reach this class.
/// </summary>
/// <remarks>Callers check <see cref="IsEnabled"/> first, which only reads a field.</remarks>
internal sealed class RequestLog(ILogger logger)
{
    public bool IsEnabled { get; private set; } = logger.IsEnabled(LogLevel.Debug);

    /// <summary>Follows a change of the configured log level.</summary>
    public void Refresh() => IsEnabled = logger.IsEnabled(LogLevel.Debug);

    /// <summary>Logs the member that was chosen to serve a key: its owner, or else a fallback node.</summary>
    public void LogTarget(
        string operation, string group, ReadOnlySpan<byte> key, int slot, string member, bool isFallback)
    {
        string text = KeyFormatter.Format(key, isQuoted: true);
        if (isFallback) NodeLog.FailedOver(logger, operation, text, group, slot, member);
        else NodeLog.OwnerChosen(logger, operation, text, group, slot, member);
    }

    public void LogNearCacheHit(string group, ReadOnlySpan<byte> key)
    {
        string text = KeyFormatter.Format(key, isQuoted: true);
        NodeLog.NearCacheHit(logger, text, group);
    }

    public void LogLoad(string group, ReadOnlySpan<byte> key)
    {
        string text = KeyFormatter.Format(key, isQuoted: true);
        NodeLog.LoadStarted(logger, text, group);
    }
}
