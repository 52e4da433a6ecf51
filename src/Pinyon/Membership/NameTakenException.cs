namespace Pinyon;

/// <summary>Another node has this node's name, and answers. This one must not go on: both would own the same keys.
/// </summary>
/// <param name="other">The other node.</param>
public sealed class NameTakenException(Member other) : Exception(
    $"Another node named '{other.Name}' answers at {other.Address}. Give each node a name of its own.")
{
    /// <summary>The other node.</summary>
    public Member Other => other;
}
