using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Cluster;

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
        PeerOperation operation, string group, ReadOnlySpan<byte> key, int slot, ClusterView view, Member member)
    {
        // A read-through get is called Load between members, but only some of them load.
        if (operation is PeerOperation.Load) operation = PeerOperation.Get;
        string name = operation.IsProcedure() ? "Procedure" : $"{operation}";
        string text = KeyFormatter.Format(key, isQuoted: true);

        // A replica soon takes over the slots of an owner that is down, and then serves them like its own.
        string owner = view.GetAssignedOwner(slot).Name;
        bool isFallback = owner != member.Name && view.FindLink(owner) is { State: LinkState.Down };
        if (isFallback) NodeLog.FailedOver(logger, name, text, group, slot, member.Name);
        else NodeLog.OwnerChosen(logger, name, text, group, slot, member.Name);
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
