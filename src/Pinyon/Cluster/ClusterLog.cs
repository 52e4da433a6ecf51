using Microsoft.Extensions.Logging;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Cluster;

/// <summary>Logs when members join or leave the cluster, and when they become reachable or unreachable.</summary>
internal sealed class ClusterLog(NodeContext node) : ILinkObserver, IViewObserver
{
    public void Opened(MemberLink link, PeerHello hello) =>
        NodeLog.LinkOpened(node.Logger, link.Member.Name, link.Member.Address.ToString());

    public void Down(MemberLink link, PeerException reason)
    {
        if (link.IsLeaving || node.IsLeaving) return;
        string name = link.Member.Name;
        string address = link.Member.Address.ToString();
        // Connection errors start with the member's name and address, which the log line already contains.
        string asked = $"{name} ({address}) ";
        string words = reason.Message.StartsWith(asked, StringComparison.Ordinal)
            ? reason.Message[asked.Length..]
            : $"cannot be reached: {reason.Message}";
        NodeLog.LinkDown(node.Logger, name, address, words.TrimEnd('.'));
    }

    public void Changed(ClusterView before, ClusterView after)
    {
        if (!node.Logger.IsEnabled(LogLevel.Information)) return;

        // A restarted member is logged as joined. Departures are compared by name, so it is not also logged as gone.
        string came = Names(Others(after).Except(Others(before)));
        string left = Names(Others(before).ExceptBy(Others(after).Select(NameOf), NameOf, StringComparer.Ordinal));
        if (came.Length > 0) NodeLog.MembersCame(node.Logger, after.Members.Length, after.Ring, came);
        if (left.Length > 0) NodeLog.MembersLeft(node.Logger, after.Members.Length, after.Ring, left);
    }

    private static string NameOf(Member member) => member.Name;

    private static string Names(IEnumerable<Member> members) =>
        string.Join(", ", members.Select(member => member.Weight > 0 ? member.Name : $"{member.Name} (lite member)"));

    private static IEnumerable<Member> Others(ClusterView view) => view.Members
        .Where(member => member.Name != view.Self.Name)
        .Concat(view.Guests.Select(link => link.Member));
}
