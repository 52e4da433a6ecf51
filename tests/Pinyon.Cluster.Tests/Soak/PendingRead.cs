namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The facts that <see cref="SoakChecker"/> records when a read begins.</summary>
/// <param name="Key">The key that is read.</param>
/// <param name="AcknowledgedWrite">The number of the key's latest acknowledged write, or 0.</param>
/// <param name="Condition">The state of the cluster.</param>
internal sealed record PendingRead(SoakKey Key, int AcknowledgedWrite, ClusterCondition Condition);
