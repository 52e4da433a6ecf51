namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The state of a cluster, which determines the exceptions to the read-your-writes guarantee.</summary>
internal enum ClusterCondition
{
    /// <summary>No operation is under way.</summary>
    Stable,

    /// <summary>Nodes are joining or leaving.</summary>
    Changing,

    /// <summary>A killed node is still in the member list.</summary>
    Failing,
}
