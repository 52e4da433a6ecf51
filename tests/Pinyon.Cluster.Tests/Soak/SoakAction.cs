namespace Pinyon.Cluster.Tests.Soak;

/// <summary>One step of a <see cref="SoakOperation"/>.</summary>
/// <param name="Kind">The action to take.</param>
/// <param name="Nodes">The affected nodes, which all belong to one cluster.</param>
internal sealed record SoakAction(SoakActionKind Kind, IReadOnlyList<PlannedNode> Nodes)
{
    public PlannedCluster Cluster => Nodes[0].Cluster;

    public override string ToString() => $"{Kind} {string.Join(", ", Nodes)}";
}
