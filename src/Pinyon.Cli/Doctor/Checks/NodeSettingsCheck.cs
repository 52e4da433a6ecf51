using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>
/// Checks that the members that store entries have the same node settings. A setting is compared only among the members
/// that report it, because an application that embeds a node has no HTTP settings.
/// </summary>
internal static class NodeSettingsCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster) =>
        from node in cluster.GetReports()
        from setting in node.Settings
        group new MemberValue(node.Name, setting.Value) by setting.Key into values
        let difference = MemberValue.DescribeDifference(values)
        where difference is not null
        select new Finding(
            Severity.Warning,
            $"{values.Key} is {difference}.",
            $"Give all members the same {values.Key} setting. Otherwise the result of a request depends on the node "
                + "that receives it.");
}
