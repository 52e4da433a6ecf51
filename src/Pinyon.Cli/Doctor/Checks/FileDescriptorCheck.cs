using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that every member has enough file descriptors for its connections.</summary>
internal static class FileDescriptorCheck
{
    /// <summary>A limit of this size leaves descriptors for about 3,000 client connections.</summary>
    private const int MinLimit = 4_096;

    private const double MaxUsedFraction = 0.8;

    private const string Fix =
        "Raise the limit to 65536 with 'ulimit -n', systemd's LimitNOFILE or Docker's --ulimit nofile, and restart.";

    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        foreach (NodeInfo node in cluster.GetReports().Where(IsNearLimit))
        {
            yield return new Finding(
                Severity.Warning,
                $"{node.Name} uses {node.OpenFiles:N0} of its {node.OpenFileLimit:N0} file descriptors.",
                Fix);
        }

        var lowLimits = cluster.GetReports()
            .Where(node => node.OpenFileLimit < MinLimit)
            .GroupBy(node => node.OpenFileLimit, node => node.Name);
        foreach (IGrouping<int?, string> members in lowLimits)
        {
            yield return new Finding(
                Severity.Warning,
                $"The limit on open files is only {members.Key:N0} on {Format.Names(members)}.",
                Fix);
        }
    }

    private static bool IsNearLimit(NodeInfo node) => node.OpenFiles >= MaxUsedFraction * node.OpenFileLimit;
}
