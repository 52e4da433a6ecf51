using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>Describes the target of a request for the <see cref="RequestLog"/>.</summary>
internal static class RequestLogExtensions
{
    /// <inheritdoc cref="RequestLog.LogTarget"/>
    public static void LogTarget(
        this RequestLog log, PeerOperation operation, string group, ReadOnlySpan<byte> key, int slot, ClusterView view,
        Member member)
    {
        // A read-through get is called Load between members, but only some of them load.
        if (operation is PeerOperation.Load) operation = PeerOperation.Get;
        string name = operation.IsProcedure() ? "Procedure" : $"{operation}";

        // A replica soon takes over the slots of an owner that is down, and then serves them like its own.
        string owner = view.GetAssignedOwner(slot).Name;
        bool isFallback = owner != member.Name && view.FindLink(owner) is { State: LinkState.Down };
        log.LogTarget(name, group, key, slot, member.Name, isFallback);
    }
}
