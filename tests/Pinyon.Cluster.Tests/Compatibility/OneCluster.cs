namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>The tests that share a <see cref="CompatibilityCluster"/>.</summary>
[CollectionDefinition]
public sealed class OneCluster : ICollectionFixture<CompatibilityCluster>;
