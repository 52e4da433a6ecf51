namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The state of a cluster, which determines the exceptions to the read-your-writes guarantee.</summary>
internal enum ClusterCondition
{
    /// <summary>No node has failed, although nodes may be joining or leaving.</summary>
    Healthy,

    /// <summary>A killed node is still in the member list.</summary>
    Failing,
}
