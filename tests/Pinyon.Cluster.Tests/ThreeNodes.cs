namespace Pinyon.Cluster.Tests;

/// <summary>A three-node cluster that the tests of a class share. Each test must leave it healthy.</summary>
public sealed class ThreeNodes : IAsyncLifetime
{
    internal LocalCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Cluster = await LocalCluster.StartAsync();

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}
