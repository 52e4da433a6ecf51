namespace Pinyon.Cluster.Tests.Soak;

/// <summary>A node in a <see cref="SoakPlan"/>.</summary>
/// <param name="Cluster">The cluster that the node belongs to.</param>
/// <param name="Name">The node's name.</param>
/// <param name="Address">The number of the node's address. Equal numbers stand for equal ports.</param>
/// <param name="Zone">The node's zone.</param>
/// <param name="Release">The node's groups.</param>
internal sealed record PlannedNode(PlannedCluster Cluster, string Name, int Address, string Zone, Release Release)
{
    public override string ToString() => $"{Cluster.Label}/{Name} at address {Address}";
}
