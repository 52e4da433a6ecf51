namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>The tests that share a <see cref="DialectCluster"/>.</summary>
[CollectionDefinition]
public sealed class OneCluster : ICollectionFixture<DialectCluster>;
