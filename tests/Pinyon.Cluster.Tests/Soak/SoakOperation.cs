namespace Pinyon.Cluster.Tests.Soak;

/// <summary>A deployment, a change of capacity or an incident in a <see cref="SoakPlan"/>.</summary>
/// <param name="Description">The text for the progress log.</param>
/// <param name="Actions">The steps, in order.</param>
internal sealed record SoakOperation(string Description, IReadOnlyList<SoakAction> Actions);
