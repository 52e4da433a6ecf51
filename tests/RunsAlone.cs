namespace Pinyon.TestKit.Isolation;

/// <summary>The collection of the test classes that run while no other test runs in their process.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class RunsAlone;
