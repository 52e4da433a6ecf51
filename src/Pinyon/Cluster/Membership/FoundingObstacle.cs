namespace Pinyon.Membership;

/// <summary>A reason why a cluster may be running although a starting node reaches none of its members.</summary>
/// <param name="Cause">A clause that says what has not answered, such as "10.0.0.1:7946 is silent".</param>
/// <param name="Advice">A sentence that says what ends the wait.</param>
internal sealed record FoundingObstacle(string Cause, string Advice)
{
    /// <summary>Whether the cause can be permanent without a cluster, so that the node stops waiting for it.</summary>
    public bool HasTimeout { get; init; }
}
