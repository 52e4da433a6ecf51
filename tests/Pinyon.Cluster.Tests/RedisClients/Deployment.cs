namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Selects one of the <see cref="SharedClusters"/>.</summary>
public enum Deployment
{
    /// <summary>Three nodes without tokens and TLS.</summary>
    ThreeNodes,

    /// <summary>One node that requires a token and TLS.</summary>
    SecureNode,
}
