using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that all members have the same member list, and therefore agree on the owner of every key.</summary>
internal static class MemberListCheck
{
    public const string Fix =
        "If a member is joining or leaving, run the command again. Otherwise give every node the same members, weights "
        + "and zones; 'pinyon members --node URL' shows a node's list.";

    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        IEnumerable<MemberValue> rings =
            cluster.GetReports().Select(node => new MemberValue(node.Name, node.RingChecksum));
        if (MemberValue.DescribeDifference(rings) is not { } difference) yield break;
        yield return new Finding(
            Severity.Error, $"The member lists differ, so reads can be stale. Their checksum is {difference}.", Fix);
    }
}
