using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>Logs when members join or leave the cluster, and when they become reachable or unreachable.</summary>
internal sealed class ClusterEventLogger(LocalNodeState localState, NodeContext node) : ILinkObserver, IViewObserver
{
    public void OnLinkOpened(MemberLink link, PeerHello hello) =>
        NodeLog.LinkOpened(node.Logger, link.Member.Name, link.Member.ConnectAddress.ToString());

    public void OnLinkDown(MemberLink link, PeerException reason)
    {
        if (reason.IsUndecodable)
        {
            NodeLog.IncompatibleNode(node.Logger, $"{reason.Message}.");
            return;
        }

        if (link.HasNotStarted(reason)) node.Tasks.RunWithoutContext(() => LogUnlessStartedAsync(link));
        else LogDown(link, reason);
    }

    public void OnViewChanged(ClusterView before, ClusterView after)
    {
        if (before.States.Yielded.IsEmpty && !after.States.Yielded.IsEmpty) NodeLog.CatchingUp(node.Logger);
        if (before.Slots == after.Slots || !node.Logger.IsEnabled(LogLevel.Information)) return;

        // Find the members that joined by comparing whole member records, and those that left by comparing only names.
        // A restarted member is then logged as joined, but not also as having left.
        string joined = FormatNames(GetOtherMembers(after).Except(GetOtherMembers(before)));
        string left = FormatNames(
            GetOtherMembers(before).ExceptBy(GetOtherMembers(after).Select(NameOf), NameOf, StringComparer.Ordinal));
        if (joined.Length > 0) NodeLog.MembersJoined(node.Logger, after.Members.Length, after.RingChecksum, joined);
        if (left.Length > 0) NodeLog.MembersLeft(node.Logger, after.Members.Length, after.RingChecksum, left);
    }

    // The members of a list start one after another. A member that runs but cannot join logs the reason itself.
    private async Task LogUnlessStartedAsync(MemberLink link)
    {
        await Task.Delay(StartupTolerance.Duration, node.TimeProvider, node.Tasks.Stopping);
        bool hasNeverJoined = link is { State: LinkState.Down, RunId: 0, IsClosed: false };
        if (hasNeverJoined && link.LastFailure is { IsStarting: false } reason) LogDown(link, reason);
    }

    private void LogDown(MemberLink link, PeerException reason)
    {
        if (IsPartOfALeave(link, reason)) return;
        string name = link.Member.Name;
        string address = link.Member.ConnectAddress.ToString();
        // Strip the member's name and address from the start of the error message, because the log line already
        // contains them.
        string prefix = $"{name} ({address}) ";
        string description = reason.Message.StartsWith(prefix, StringComparison.Ordinal)
            ? reason.Message[prefix.Length..]
            : $"cannot be reached: {reason.Message}";
        if (node.IsClient) NodeLog.ServerDown(node.Logger, name, address, description.TrimEnd('.'));
        else NodeLog.LinkDown(node.Logger, name, address, description.TrimEnd('.'));
    }

    // Connections close during a graceful leave. But a member that stops replying delays the leave or loses entries,
    // unless it has already handed over its slots.
    private bool IsPartOfALeave(MemberLink link, PeerException reason)
    {
        bool isSilent = reason.IsUnresponsive || reason.Failure is PeerFailure.TimedOut;
        return isSilent ? link.HasHandedOverSlots : link.IsLeaving || localState.IsLeaving;
    }

    private static string NameOf(Member member) => member.Name;

    private static string FormatNames(IEnumerable<Member> members) => string.Join(", ", members.Select(NameOf));

    private static IEnumerable<Member> GetOtherMembers(ClusterView view) => view.Members
        .Where(member => member.Name != view.Self.Name);
}
