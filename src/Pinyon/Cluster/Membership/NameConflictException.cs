namespace Pinyon.Membership;

/// <summary>
/// The exception that is thrown when a starting node finds that another running node has its name. The starting node
/// must stop, because both nodes would own the same keys.
/// </summary>
/// <param name="conflictingMember">The other node that has the same name.</param>
public sealed class NameConflictException(Member conflictingMember) : Exception(
    $"Another node named '{conflictingMember.Name}' is running at {conflictingMember.Address}; "
    + "give each Pinyon node a unique name.")
{
    /// <summary>The other node that has the same name.</summary>
    public Member ConflictingMember => conflictingMember;

    /// <summary>Returns the message without a stack trace, which would only hide the advice.</summary>
    public override string ToString() => Message;

    /// <summary>Returns the health message of a serving node that has yielded its name to another node.</summary>
    internal static string DescribeSeparation(Member other) =>
        $"Another node named '{other.Name}' is running at {other.Address}, so this node has separated from the cluster "
        + "and does not see writes and removals made on other nodes. Stop this node, or restart it with a unique name. "
        + "If the two nodes belong to different clusters, give each cluster its own name.";
}
