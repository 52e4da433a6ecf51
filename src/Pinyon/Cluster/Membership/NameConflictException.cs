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

    /// <summary>Returns the health message of a started node that another node's name keeps out.</summary>
    internal static string DescribeSeparation(Member other) =>
        $"Another node named '{other.Name}' is running at {other.Address}, so this node has separated from the "
        + "cluster, and serves nothing until that name is free. Stop one of the two nodes, or restart it with a unique "
        + "name. If the two nodes belong to different clusters, give each cluster its own name.";
}
