using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that the groups with replicas have enough members for them, in more than one zone.</summary>
internal static class ReplicaCheck
{
    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        MemberInfo[] owners = [.. cluster.Members];
        var replicaCounts = cluster.GetReports()
            .SelectMany(node => node.Groups)
            .Where(group => group.GetReplicaCount() > 0)
            .GroupBy(group => group.Name, StringComparer.Ordinal)
            .ToDictionary(
                parts => parts.Key, parts => parts.Max(group => group.GetReplicaCount()), StringComparer.Ordinal);
        foreach ((string group, int replicas) in replicaCounts.Where(pair => pair.Value >= owners.Length))
        {
            // One replica is the default, and a single node is a complete deployment.
            if (replicas == 1) continue;
            yield return new Finding(
                Severity.Warning,
                $"The group '{group}' needs {replicas + 1} members for its replicas, but has only {owners.Length}.",
                "Add members, or lower the group's ReplicaCount.");
        }

        if (replicaCounts.Count > 0 && owners.Length > 1 && CheckZones(owners, replicaCounts.Keys) is { } finding)
        {
            yield return finding;
        }
    }

    private static Finding? CheckZones(MemberInfo[] owners, IEnumerable<string> groups)
    {
        string names = Format.Names(groups.Select(group => $"'{group}'"));
        if (owners[0].Zone is { } zone && owners.All(member => member.Zone == zone))
        {
            return new Finding(
                Severity.Warning,
                $"All members are in the zone {zone}, so a failure of that zone also loses all replicas of {names}.",
                "Run members in a second zone, and set --zone on each member to its real zone.");
        }

        // A member without a zone counts as a zone of its own, even if it shares a machine with another member.
        IGrouping<string, string>? shared = owners
            .Where(member => member.Zone is null)
            .GroupBy(GetHost, member => member.Name, StringComparer.Ordinal)
            .FirstOrDefault(members => members.Count() > 1);
        return shared is null ? null : new Finding(
            Severity.Note,
            $"{Format.Names(shared)} share the host {shared.Key} but have no zone, so that host can have all copies of "
                + $"an entry of {names}.",
            "In production, set --zone on each member to the name of its host or availability zone.");
    }

    private static string GetHost(MemberInfo member) => member.Address[..Math.Max(member.Address.LastIndexOf(':'), 0)];
}
