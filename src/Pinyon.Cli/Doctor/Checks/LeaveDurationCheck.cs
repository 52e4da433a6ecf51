using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Estimates how long the fullest member needs to leave, because its supervisor must wait that long.</summary>
internal static class LeaveDurationCheck
{
    // The rates of a slow core that also serves clients, and of a gigabit network.
    private const double EntriesPerSecond = 150_000;
    private const double BytesPerSecond = 100 << 20;

    /// <summary>Half of the time after which container engines kill a stopping process by default.</summary>
    private static readonly TimeSpan MinReportedDuration = TimeSpan.FromSeconds(5);

    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        NodeInfo[] nodes = [.. cluster.GetReports().OrderByDescending(Estimate)];
        if (nodes is not [var fullest, _, ..] || Estimate(fullest) < MinReportedDuration) yield break;
        yield return new Finding(
            Severity.Note,
            $"{fullest.Name} needs about {Format.Duration(Estimate(fullest))} to migrate its entries when it stops, or "
                + "longer with a low --migration-rate.",
            "Let a stopping container run twice that long plus 40 seconds: set terminationGracePeriodSeconds in "
                + "Kubernetes, or stop_grace_period in Compose.");
    }

    private static TimeSpan Estimate(NodeInfo node) => TimeSpan.FromSeconds(Math.Ceiling(node.Groups.Sum(
        group => (group.Statistics.Entries / EntriesPerSecond) + (group.Statistics.UsedBytes / BytesPerSecond))));
}
