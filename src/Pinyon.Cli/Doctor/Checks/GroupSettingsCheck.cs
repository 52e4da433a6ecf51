using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that the members that declare a group and store its entries give it the same settings.</summary>
internal static class GroupSettingsCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster) =>
        from node in cluster.GetReports()
        from declared in node.Groups
        where declared is { Declared: true, Settings: not null }
        from setting in declared.Settings!
        group new MemberValue(node.Name, setting.Value) by (Group: declared.Name, Setting: setting.Key) into values
        let difference = MemberValue.DescribeDifference(values)
        where difference is not null
        select new Finding(
            Severity.Warning,
            $"In the group '{values.Key.Group}', {values.Key.Setting} is {difference}.",
            "Finish the rolling deployment, or give the group the same settings on all members.");
}
