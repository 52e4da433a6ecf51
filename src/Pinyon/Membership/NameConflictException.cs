namespace Pinyon;

/// <summary>
/// The exception that is thrown when another running node has this node's name. This node must stop, because both nodes
/// would own the same keys.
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
}
