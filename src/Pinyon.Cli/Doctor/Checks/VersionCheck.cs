using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that all members run the same version of Pinyon and of the peer protocol.</summary>
internal static class VersionCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        IEnumerable<MemberValue> versions = cluster.GetReports().Select(node =>
            new MemberValue(node.Name, $"{node.Version} with protocol {node.Protocol}"));
        if (MemberValue.DescribeDifference(versions) is not { } difference) yield break;
        yield return new Finding(
            Severity.Warning,
            $"The version is {difference}.",
            "Finish the rolling upgrade or the rollback, so that all members run the same version.");
    }
}
