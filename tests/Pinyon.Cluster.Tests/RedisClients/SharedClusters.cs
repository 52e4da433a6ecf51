namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>The clusters that the tests of Redis clients share. The tests run one at a time, and may flush.</summary>
[CollectionDefinition(nameof(SharedClusters))]
public sealed class SharedClusters : IAsyncLifetime, ICollectionFixture<SharedClusters>
{
    /// <summary>The timeout of tests that wait for a message, in milliseconds.</summary>
    public const int TestTimeout = 60_000;

    private readonly RedisCluster _secureNode = new(1);

    internal RedisCluster ThreeNodes { get; } = new(3);

    internal RedisCluster this[Deployment deployment] => deployment is Deployment.ThreeNodes ? ThreeNodes : _secureNode;

    public async ValueTask InitializeAsync()
    {
        await _secureNode.SecureAsync();
        await Task.WhenAll(_secureNode.StartNodeAsync(0), ThreeNodes.StartNodeAsync(0));
        await Task.WhenAll(ThreeNodes.StartNodeAsync(1), ThreeNodes.StartNodeAsync(2));
        await ThreeNodes.SettleAsync(0, 1, 2);
    }

    public async ValueTask DisposeAsync()
    {
        await ThreeNodes.DisposeAsync();
        await _secureNode.DisposeAsync();
    }
}
