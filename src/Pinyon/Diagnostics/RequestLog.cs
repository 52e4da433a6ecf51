using Microsoft.Extensions.Logging;
using Pinyon.Messages;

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
        PeerOperation operation, string group, ReadOnlySpan<byte> key, int slot, Member member, bool isFallback = false)
    {
        // A read-through get is called Load between members, but only some of them load.
        if (operation is PeerOperation.Load) operation = PeerOperation.Get;
        string name = operation.IsProcedure() ? "Procedure" : $"{operation}";
        string text = KeyFormatter.Format(key);
        if (isFallback) NodeLog.FailedOver(logger, name, text, group, slot, member.Name);
        else NodeLog.OwnerChosen(logger, name, text, group, slot, member.Name);
    }

    public void LogNearCacheHit(string group, ReadOnlySpan<byte> key)
    {
        string text = KeyFormatter.Format(key);
        NodeLog.NearCacheHit(logger, text, group);
    }

    public void LogLoad(string group, ReadOnlySpan<byte> key)
    {
        string text = KeyFormatter.Format(key);
        NodeLog.LoadStarted(logger, text, group);
    }
}
