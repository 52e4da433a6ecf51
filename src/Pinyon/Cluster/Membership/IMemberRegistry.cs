namespace Pinyon.Membership;

/// <summary>
/// A membership provider with which every process registers before it joins, so that a starting node can rule out a
/// running cluster.
/// </summary>
internal interface IMemberRegistry
{
    /// <summary>The addresses of the nodes that the answering members know.</summary>
    IEnumerable<HostPort> ReportedAddresses { get; }

    /// <summary>Returns why a cluster may be running without the given members, or null if none can be.</summary>
    /// <param name="answered">The addresses of the members that answer this node.</param>
    string? FindFoundingObstacle(IReadOnlyCollection<HostPort> answered);
}
