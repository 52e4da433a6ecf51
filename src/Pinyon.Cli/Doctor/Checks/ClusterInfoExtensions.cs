using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Queries over the members' reports that several checks share.</summary>
internal static class ClusterInfoExtensions
{
    /// <summary>Returns the reports that arrived.</summary>
    public static IEnumerable<NodeInfo> GetReports(this ClusterInfo cluster) =>
        cluster.Members.Select(member => member.Report).OfType<NodeInfo>();

    public static int GetReplicaCount(this NodeGroupInfo group) =>
        int.TryParse(group.Settings?.GetValueOrDefault("ReplicaCount"), provider: null, out int count) ? count : 0;
}
