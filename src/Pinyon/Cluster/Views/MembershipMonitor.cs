using Pinyon.Diagnostics;

namespace Pinyon.Views;

/// <summary>
/// Detects that this node may be cut off from other members: it reaches fewer members than the configured minimum, or
/// its membership provider cannot discover them.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="minMembers">The number of slot owners, including this node, that should be reachable.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class MembershipMonitor(ViewPublisher views, int minMembers, NodeContext node)
{
    /// <summary>The number of checks for which a problem is not logged, because it is normal during a start.</summary>
    private const int ChecksBeforeFirstWarning = 15;

    private const int ChecksPerWarning = 60;

    private const int ChecksPerProbe = 5;

    private long _checks;
    private long _failedChecks;
    private long _checksBeforeJoin;

    /// <summary>A health message that describes the problem and what to check, or null if there is none.</summary>
    public string? Problem
    {
        get
        {
            if (views.LocalState.StartGate.Obstacle is { } obstacle) return obstacle;

            string? discoveryProblem = (views.Membership as IDiscoveryHealth)?.Problem;
            ClusterView view = views.Current;
            int reachable = view.Members.Count(member => view.FindLink(member.Name) is not { State: LinkState.Down });
            if (reachable >= minMembers || node.IsClient) return discoveryProblem;

            string option = node.DescribeOption(nameof(PinyonNodeOptions.MinMembers));
            return $"This node reaches {reachable} of the {minMembers} members that {option} asks for, so other "
                + "instances may not see its writes and removals. "
                + (discoveryProblem ?? "Check that the members are running and can reach each other's peer port.");
        }
    }

    /// <summary>Logs a lasting problem once per minute. Call it once per second, and not concurrently.</summary>
    public void Check()
    {
        bool isProbeDue = minMembers > 1 && ++_checks % ChecksPerProbe == 0;
        if (isProbeDue && !views.LocalState.IsLeaving) node.Tasks.Observe(ProbeMembersAsync());
        if (views.LocalState.IsLeaving || Problem is not { } problem)
        {
            _failedChecks = 0;
        }
        else if (views.LocalState.StartGate.Obstacle is not null)
        {
            bool isDue = ++_checksBeforeJoin % ChecksPerWarning == ChecksBeforeFirstWarning;
            if (isDue && node.IsClient) NodeLog.ClientDisconnected(node.Logger, problem);
            else if (isDue) NodeLog.NotJoined(node.Logger, problem);
        }
        else if (++_failedChecks % ChecksPerWarning == ChecksBeforeFirstWarning)
        {
            NodeLog.MembersMissing(node.Logger, problem);
        }
    }

    // Otherwise only a failed request marks a member as down, so an idle node would keep counting a failed member.
    // While enough members answer, the others need no ping.
    private async Task ProbeMembersAsync()
    {
        MemberLink[] links = [.. views.Current.Links.Where(link => link.State is LinkState.Open)];
        bool[] answers = await Task.WhenAll(links.Take(minMembers - 1).Select(link => link.ProbeAsync()));
        if (answers.Contains(false)) await Task.WhenAll(links.Skip(minMembers - 1).Select(link => link.ProbeAsync()));
    }
}
