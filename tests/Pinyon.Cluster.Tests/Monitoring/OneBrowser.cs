namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>
/// Tests that share a browser. They run alone, because the browser would take CPU time from other clusters.
/// </summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class OneBrowser : ICollectionFixture<Chromium>;
