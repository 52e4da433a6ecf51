namespace Pinyon.TestKit.Isolation;

/// <summary>The collection of the test classes that run while no other test runs in their process.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Usage", "xUnit1073", Justification = "All projects share this file.")]
[CollectionDefinition(DisableParallelization = true)]
public sealed class RunsAlone;
