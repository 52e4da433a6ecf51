namespace Pinyon;

/// <summary>
/// The exception that is thrown when another running node has this node's name. This node must stop, because both nodes
/// would own the same keys.
/// </summary>
/// <param name="other">The other node that has the same name.</param>
public sealed class NameTakenException(Member other) : Exception(
    $"Another node named '{other.Name}' is running at {other.Address}. Give each node a unique name.")
{
    /// <summary>The other node that has the same name.</summary>
    public Member Other => other;
}
