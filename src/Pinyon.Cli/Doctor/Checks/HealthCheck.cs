using Pinyon.Cli.Members;
using Pinyon.Cli.Output;
using Pinyon.Reports;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Reports the members that are not ready, and the health problems that no other check explains.</summary>
internal static class HealthCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        foreach (NodeInfo node in cluster.GetReports().Where(node => node.Status is not MemberText.Ready))
        {
            yield return new Finding(
                node.Status is "cut_off" ? Severity.Error : Severity.Warning,
                $"{node.Name} is not ready. {node.NotReadyReason}",
                node.Status switch
                {
                    "separated" => "Give each node a unique --name, or stop one of the two nodes.",
                    "waiting" => "Start or repair what this node waits for, or correct the setting that it names.",
                    "cut_off" => HealthProblem.GetFix(HealthProblem.CutOff),
                    _ => "Wait; 'pinyon members' shows the progress. The --migration-rate of the sending members "
                        + "limits the speed.",
                });
        }

        string[] explainedCodes = [.. FindExplainedCodes(cluster)];
        var problems = cluster.GetReports()
            .SelectMany(MemberText.GetFurtherProblems, (node, problem) => (node.Name, Problem: problem))
            .Where(each => !explainedCodes.Contains(each.Problem.Code))
            .GroupBy(each => each.Problem, each => each.Name);
        foreach (IGrouping<NodeProblem, string> members in problems)
        {
            NodeProblem problem = members.Key;
            bool namesMember = problem.Code is HealthProblem.CrashLoop or HealthProblem.RestartedMember;
            string message = namesMember ? problem.Message : $"On {Format.Names(members)}: {problem.Message}";
            string fix = problem.Advice ?? HealthProblem.GetFix(problem.Code);
            yield return new Finding(GetSeverity(problem), message, fix);
        }
    }

    private static Severity GetSeverity(NodeProblem problem)
    {
        // The cluster is healthy again when a crashed member is back. A server of protocol 4 sends only the code.
        if (problem.Code is HealthProblem.RestartedMember) return Severity.Note;
        return problem.Severe || HealthProblem.GetSeverity(problem.Code) > 0 ? Severity.Error : Severity.Warning;
    }

    private static IEnumerable<string> FindExplainedCodes(ClusterInfo cluster)
    {
        if (cluster.GetReports().Any(node => node.UnreachableMembers?.Count > 0)) yield return "unreachable_members";
        if (MemberListCheck.Run(cluster).Any()) yield return "ring_mismatch";
        if (GroupSettingsCheck.Run(cluster).Any()) yield return "groups";
    }
}
