using Pinyon.Diagnostics;

namespace Pinyon.Views;

/// <summary>
/// Reports that this node cannot use its cluster, reaches fewer members than the configured minimum, or cannot discover
/// them. Also pings members, so that an idle node notices a failed replica or a cut.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="minMembers">The number of slot owners, including this node, that should be reachable.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class MembershipMonitor(ViewPublisher views, int minMembers, NodeContext node)
{
    /// <summary>The number of checks for which a problem is not logged, because it is normal during a start.</summary>
    private const int ChecksBeforeFirstWarning = 15;

    private const int ChecksPerWarning = 60;

    /// <summary>The number of checks per ping. One ping per second would triple the CPU time of an idle node.</summary>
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

            string? discoveryProblem = views.LocalState.Discovery.Problem;
            ClusterView view = views.Current;
            int reachable = view.Members.Count(member => view.FindLink(member.Name) is not { State: LinkState.Down });
            if (reachable >= minMembers || node.IsClient) return discoveryProblem;

            string option = node.DescribeOption(nameof(PinyonNodeOptions.MinMembers));
            return $"This node reaches {reachable} of the {minMembers} members that {option} asks for, so other "
                + "instances may not see its writes and removals. "
                + (discoveryProblem ?? "Check that the members are running and can reach each other's peer port.");
        }
    }

    // Of two nodes, neither is ever cut off.
    private bool NeedsProbes => minMembers > 1 || (!node.IsClient && !views.LocalState.Discovery.PingsMembers
        && views.Current is { Links.Length: > 1 } or { States.Recipients.Length: > 0 });

    /// <summary>Logs a lasting problem once per minute. Call it once per second, and not concurrently.</summary>
    public void Check()
    {
        bool isProbeDue = ++_checks % ChecksPerProbe == 0 && !views.Current.States.IsJoining && NeedsProbes;
        if (isProbeDue && !views.LocalState.IsLeaving) node.Tasks.Observe(ProbeMembersAsync());

        // A cut has its own messages.
        if (views.LocalState.IsLeaving || views.LocalState.StartGate.IsCutOff || Problem is not { } problem)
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
    // While enough members answer, the others need no ping. They take turns, so that the cost does not grow with them.
    private async Task ProbeMembersAsync()
    {
        MemberLink[] links = [.. views.Current.Links.Where(link => link.State is not LinkState.Down)];
        if (links.Length == 0) return;
        int turn = (int)(_checks / ChecksPerProbe % links.Length);
        links = [.. links[turn..], .. links[..turn]];
        int needed = Math.Max(minMembers - 1, 1);
        bool[] answers = await Task.WhenAll(links.Take(needed).Select(link => link.ProbeAsync()));
        if (answers.Contains(false)) await Task.WhenAll(links.Skip(needed).Select(link => link.ProbeAsync()));
    }
}
