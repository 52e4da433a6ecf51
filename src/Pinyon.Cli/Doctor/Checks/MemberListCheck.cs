using Pinyon.Reports;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that all members have the same member list, and therefore agree on the owner of every key.</summary>
internal static class MemberListCheck
{
    private static readonly string Fix = HealthProblem.GetFix(HealthProblem.RingMismatch);

    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        IEnumerable<MemberValue> rings =
            cluster.GetReports().Select(node => new MemberValue(node.Name, node.RingChecksum));
        if (MemberValue.DescribeDifference(rings) is not { } difference) yield break;
        yield return new Finding(
            Severity.Error, $"The member lists differ, so reads can be stale. Their checksum is {difference}.", Fix);
    }
}
