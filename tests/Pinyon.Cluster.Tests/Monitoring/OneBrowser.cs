namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Tests that run alone and share a browser, which would take the processors from other clusters.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class OneBrowser : ICollectionFixture<Chromium>;
