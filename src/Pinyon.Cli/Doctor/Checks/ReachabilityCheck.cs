using Pinyon.Cli.Members;
using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that every member answers the pings of all other members, and has sent its report.</summary>
internal static class ReachabilityCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster) =>
        cluster.Members.Select(member => Check(member, cluster)).OfType<Finding>();

    private static Finding? Check(MemberInfo target, ClusterInfo cluster)
    {
        NodeInfo[] others = [.. cluster.GetReports().Where(node => node.Name != target.Name)];
        string[] failed =
            [.. others.Where(node => node.UnreachableMembers?.Contains(target.Name) is true).Select(node => node.Name)];
        if (failed.Length == 0 && target.Report is not null) return null;
        if (failed.Length == 0)
        {
            return new Finding(
                Severity.Warning,
                $"{target.Name} was not checked: {MemberText.GetError(target)}",
                $"Run the command again. If this persists, check whether {target.Name} is overloaded.");
        }

        if (target.Report is null && failed.Length == others.Length)
        {
            return new Finding(
                Severity.Error,
                $"No member can reach {target.Name}: {MemberText.GetError(target)}",
                $"If the process of {target.Name} exists, check that it is not frozen, that its peer port is open, and "
                    + "that it has the same cluster name and secret or CA as the other members. Otherwise start it, or "
                    + "remove it from the member list.");
        }

        return new Finding(
            Severity.Error,
            $"{Format.Names(failed)} cannot reach {target.Name} at {target.Address}, although it is running.",
            $"Allow TCP connections to {target.Address} from all members. If that address is wrong, set --advertise "
                + $"on {target.Name}.");
    }
}
