namespace Pinyon.Cluster.Tests.Dialects;

/// <summary>The tests that share a <see cref="DialectCluster"/>.</summary>
[CollectionDefinition]
public sealed class OneCluster : ICollectionFixture<DialectCluster>;
