namespace Pinyon.Cluster.Tests.Soak;

/// <summary>A cluster in a <see cref="SoakPlan"/>.</summary>
/// <param name="Label">Identifies the cluster in the test and in its values. No two clusters have one label.</param>
/// <param name="Name">The value of the server flag <c>--cluster</c>, which two clusters can have in common.</param>
internal sealed record PlannedCluster(string Label, string Name)
{
    /// <summary>The cluster that runs for the whole test.</summary>
    public static PlannedCluster Main { get; } = new("main", "shop");
}
